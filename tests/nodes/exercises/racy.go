// Exercises 3b, 3c, 5a and 6a, with a goroutine for each message.
//
// The argument is the type of the message whose handler lacks the lock, or `none`.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"sync"
	"time"
)

type fields = map[string]any

type request struct {
	Src, Dest string
	Body      struct {
		Type, Key    string
		MsgID        int      `json:"msg_id"`
		NodeIDs      []string `json:"node_ids"`
		Message, Msg int
		Offsets      map[string]int
		Keys         []string
		Txn          [][3]any
	}
}

type delivery struct {
	peer  string
	value int
}

var (
	state, output sync.Mutex
	nodes         []string
	values        = map[int]bool{}
	pending       = map[delivery]bool{}
	logs          = map[string][][2]int{}
	commits       = map[string]int{}
	registers     = map[any]any{}
)

func send(src, dest string, body fields) {
	line, _ := json.Marshal(fields{"src": src, "dest": dest, "body": body})
	output.Lock()
	defer output.Unlock()
	fmt.Printf("%s\n", line)
}

func isPending(one delivery) bool {
	state.Lock()
	defer state.Unlock()
	return pending[one]
}

func deliver(src string, one delivery) {
	for isPending(one) {
		send(src, one.peer, fields{"type": "gossip", "message": one.value})
		time.Sleep(time.Second)
	}
}

// handle returns the fields of the response, or nil for none.
func handle(r request) fields {
	body := r.Body
	if body.Type != os.Args[1] {
		state.Lock()
		defer state.Unlock()
	}
	switch body.Type {
	case "init":
		nodes = body.NodeIDs
	case "broadcast":
		values[body.Message] = true
		for _, peer := range nodes {
			pending[delivery{peer, body.Message}] = peer != r.Dest
			go deliver(r.Dest, delivery{peer, body.Message})
		}
	case "gossip":
		values[body.Message] = true
		return fields{"message": body.Message}
	case "gossip_ok":
		delete(pending, delivery{r.Src, body.Message})
		return nil
	case "read":
		all := []int{}
		for value := range values {
			all = append(all, value)
		}
		return fields{"messages": all}
	case "send":
		offset := len(logs[body.Key])
		logs[body.Key] = append(logs[body.Key], [2]int{offset, body.Msg})
		return fields{"offset": offset}
	case "poll":
		messages := fields{}
		for key, start := range body.Offsets {
			messages[key] = append([][2]int{}, logs[key][start:]...)
		}
		return fields{"msgs": messages}
	case "commit_offsets":
		for key, offset := range body.Offsets {
			commits[key] = offset
		}
	case "list_committed_offsets":
		offsets := fields{}
		for _, key := range body.Keys {
			if offset, ok := commits[key]; ok {
				offsets[key] = offset
			}
		}
		return fields{"offsets": offsets}
	case "txn":
		for i, step := range body.Txn {
			if step[0] == "r" {
				body.Txn[i][2] = registers[step[1]]
			} else {
				registers[step[1]] = step[2]
			}
		}
		return fields{"txn": body.Txn}
	}
	return fields{}
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			log.Fatal(err)
		}
		go func() {
			if response := handle(r); response != nil {
				response["type"], response["in_reply_to"] = r.Body.Type+"_ok", r.Body.MsgID
				send(r.Dest, r.Src, response)
			}
		}()
	}
}
