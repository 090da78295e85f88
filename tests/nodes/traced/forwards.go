// A broadcast node that also forwards known values. With the argument `calls`, it responds after its neighbours.
// With `hops`, each message has a new body.
package main

import (
	"bufio"
	"encoding/json"
	"os"
	"sync"
	"time"
)

type message struct {
	Src, Dest string
	Body      struct {
		Type      string
		ID        int `json:"msg_id"`
		InReplyTo int `json:"in_reply_to"`
		Message   int
		Topology  map[string][]string
	}
}

var (
	lock       sync.Mutex
	values     = map[int]bool{}
	neighbours []string
	calls      = map[int]chan bool{}
	lastID     int
)

func send(src, dest string, body map[string]any) {
	json.NewEncoder(os.Stdout).Encode(map[string]any{"src": src, "dest": dest, "body": body})
}

// forward is called with the lock.
func forward(src, dest string, value int) {
	body := map[string]any{"type": "broadcast", "message": value}
	if os.Args[1] == "hops" {
		lastID++
		body["hop"] = lastID
	}
	if os.Args[1] != "calls" {
		send(src, dest, body)
		return
	}
	lastID++
	done := make(chan bool, 1)
	body["msg_id"], calls[lastID] = lastID, done
	send(src, dest, body)
	lock.Unlock()
	defer lock.Lock()
	select {
	case <-done:
	case <-time.After(time.Second):
	}
}

func handle(request message) {
	lock.Lock()
	defer lock.Unlock()
	body := request.Body
	response := map[string]any{"type": body.Type + "_ok", "in_reply_to": body.ID}
	switch body.Type {
	case "broadcast_ok":
		calls[body.InReplyTo] <- true
	case "topology":
		neighbours = body.Topology[request.Dest]
	case "broadcast":
		values[body.Message] = true
		for _, peer := range neighbours {
			if peer != request.Src {
				forward(request.Dest, peer, body.Message)
			}
		}
	case "read":
		all := []int{}
		for value := range values {
			all = append(all, value)
		}
		response["messages"] = all
	}
	if body.ID > 0 {
		send(request.Dest, request.Src, response)
	}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var request message
		json.Unmarshal(lines.Bytes(), &request)
		go handle(request)
	}
}
