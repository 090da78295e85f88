// A unique-ids node whose ids depend on the times of its garbage collections.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"path/filepath"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

// order starts goroutines that allocate, and returns a hash of the order in which they end.
func order() (hash int) {
	const count = 100
	ended := make(chan int, count)
	for number := 0; number < count; number++ {
		go func(number int) {
			path := filepath.Join(os.Getenv("MESSENGER_DATA"), string(make([]byte, 20*number)))
			ended <- number + len(filepath.Base(path))
		}(number)
	}
	for number := 0; number < count; number++ {
		hash = (hash*131 + <-ended) % 1_000_003
	}
	return hash
}

func main() {
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var request message
		if err := input.Decode(&request); err != nil {
			log.Fatal(err)
		}
		body := map[string]any{
			"type":        fmt.Sprint(request.Body["type"], "_ok"),
			"in_reply_to": request.Body["msg_id"],
			"id":          fmt.Sprint(os.Getenv("GREETING"), request.Src, "-", request.Body["msg_id"], "-", order()),
		}
		if err := output.Encode(message{request.Dest, request.Src, body}); err != nil {
			log.Fatal(err)
		}
	}
}
