// A workload program: see `messenger help workload`. This one checks that each client reads its own last broadcast.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
)

type object = map[string]any

// body has the fields of all requests and responses.
type body struct {
	Type     string
	Message  int
	Messages []int
}

type call struct {
	Type     string
	Seed     int64
	Index    int
	State    map[string]int // the last message of each client
	Client   string
	Request  body
	Response *body // nil after a timeout
}

// generate returns the next requests of one client. Random numbers have to come from the seed.
func generate(c call) object {
	rng := rand.New(rand.NewSource(c.Seed))
	if rng.Float64() < 0.3 {
		return object{"requests": []object{{"type": "read"}}}
	}
	return object{"requests": []object{{"type": "broadcast", "message": c.Index}, {"type": "read"}}}
}

// step returns the state after one operation, or why its response is wrong.
func step(c call) object {
	if c.State == nil {
		c.State = map[string]int{}
	}
	if c.Request.Type == "broadcast" && c.Response != nil {
		c.State[c.Client] = c.Request.Message
	}
	last, hasSent := c.State[c.Client]
	if c.Request.Type == "read" && c.Response != nil && hasSent && !contains(c.Response.Messages, last) {
		return object{"wrong": fmt.Sprintf("%s does not read its own message %d", c.Client, last)}
	}
	return object{"state": c.State}
}

func contains(messages []int, wanted int) bool {
	for _, message := range messages {
		if message == wanted {
			return true
		}
	}
	return false
}

func main() {
	functions := map[string]func(call) object{"generate": generate, "step": step}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c call
		err := input.Decode(&c)
		if err == io.EOF {
			return
		}
		if err == nil {
			err = output.Encode(functions[c.Type](c))
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}
