// An echo node that responds after 5 ms. With the argument "one-processor" or "blocked", its goroutines run only after
// Go's monitor thread has taken a processor away from a blocked thread.
package main

import (
	"encoding/json"
	"os"
	"runtime"
	"syscall"
	"time"
)

type message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

func respond(request message) {
	body := request.Body
	body["type"], body["in_reply_to"] = body["type"].(string)+"_ok", body["msg_id"]
	time.AfterFunc(5*time.Millisecond, func() {
		json.NewEncoder(os.Stdout).Encode(message{request.Dest, request.Src, body})
	})
	if os.Args[1] == "blocked" {
		syscall.Nanosleep(&syscall.Timespec{Sec: 2}, nil)
	}
}

func main() {
	if os.Args[1] == "one-processor" {
		runtime.GOMAXPROCS(1)
	}
	for input := json.NewDecoder(os.Stdin); ; {
		var request message
		if input.Decode(&request) != nil {
			return
		}
		go respond(request)
	}
}
