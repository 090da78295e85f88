// A node for Maelstrom: echo and broadcast.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"sync"
	"time"
)

// retryEvery is the time between retries of messages to other nodes. With 0 each message is sent once, and a partition can
// drop it.
const retryEvery = 0 * time.Millisecond

// Message is one line. The fields of a body differ from type to type.
type Message struct {
	Src  string         `json:"src"`
	Dest string         `json:"dest"`
	Body map[string]any `json:"body"`
}

// Node has the state of this process.
type Node struct {
	id             string   // "n1"
	ids            []string // all nodes
	nextMsgID      int
	unacknowledged map[int]Message // messages to other nodes by msg_id

	messages []json.Number
	known    map[json.Number]bool
}

func write(message Message) {
	line, err := json.Marshal(message)
	if err != nil {
		panic(err)
	}
	// One message per line. os.Stdout has no buffer.
	fmt.Fprintf(os.Stdout, "%s\n", line)
}

func (n *Node) send(src, dest string, body map[string]any) {
	body["msg_id"] = n.nextMsgID
	n.nextMsgID++
	write(Message{src, dest, body})
}

func (n *Node) reply(request Message, body map[string]any) {
	if msgID, ok := request.Body["msg_id"]; ok {
		body["in_reply_to"] = msgID
		n.send(request.Dest, request.Src, body)
	}
}

// call sends a request to another node, and stores it for retries until the node responds.
func (n *Node) call(dest string, body map[string]any) {
	n.unacknowledged[n.nextMsgID] = Message{n.id, dest, body}
	n.send(n.id, dest, body)
}

// fail replies with one of Maelstrom's error codes.
func (n *Node) fail(request Message, code int, text string) {
	n.reply(request, map[string]any{"type": "error", "code": code, "text": text})
}

func (n *Node) learn(message json.Number) {
	if !n.known[message] { // a retry may arrive twice
		n.known[message] = true
		n.messages = append(n.messages, message)
	}
}

// fields lists what each type of request must have.
var fields = map[string][]string{
	"init": {"node_id", "node_ids"}, "echo": {"echo"}, "topology": {}, "broadcast": {"message"}, "gossip": {"message"},
	"read": {},
}

func (n *Node) handle(request Message) {
	body := request.Body
	if inReplyTo, ok := body["in_reply_to"].(json.Number); ok {
		msgID, _ := inReplyTo.Int64()
		delete(n.unacknowledged, int(msgID))
		return
	}
	kind, _ := body["type"].(string)
	if n.id == "" && kind != "init" {
		n.fail(request, 11, "no init yet")
		return
	}
	required, isKnown := fields[kind]
	if !isKnown {
		n.fail(request, 10, kind+" is not supported")
		return
	}
	for _, field := range required {
		if _, ok := body[field]; !ok {
			n.fail(request, 12, field+" is missing")
			return
		}
	}
	switch kind {
	case "init":
		id, ids := body["node_id"].(string), []string{}
		for _, other := range body["node_ids"].([]any) {
			ids = append(ids, other.(string))
		}
		if n.id != "" && (n.id != id || !reflect.DeepEqual(n.ids, ids)) {
			n.fail(request, 22, "this node is "+n.id+" already")
			return
		}
		n.id, n.ids = id, ids
		n.reply(request, map[string]any{"type": "init_ok"})
	case "echo":
		n.reply(request, map[string]any{"type": "echo_ok", "echo": body["echo"]})
	case "topology": // The test suggests neighbours. This node sends to all others instead.
		n.reply(request, map[string]any{"type": "topology_ok"})
	case "broadcast": // A client adds a message.
		message := body["message"].(json.Number)
		n.learn(message)
		for _, other := range n.ids {
			if other != n.id {
				n.call(other, map[string]any{"type": "gossip", "message": message})
			}
		}
		n.reply(request, map[string]any{"type": "broadcast_ok"})
	case "gossip": // Another node forwards a message. This type is not part of Maelstrom's protocol: you can change it.
		n.learn(body["message"].(json.Number))
		n.reply(request, map[string]any{"type": "gossip_ok"})
	case "read":
		n.reply(request, map[string]any{"type": "read_ok", "messages": n.messages})
	}
}

func main() {
	node := Node{unacknowledged: map[int]Message{}, known: map[json.Number]bool{}, messages: []json.Number{}}
	// main blocks while it reads stdin, so another goroutine retries. Only the goroutine with the mutex uses the node.
	var mutex sync.Mutex
	if retryEvery > 0 {
		go func() {
			for range time.Tick(retryEvery) {
				mutex.Lock()
				for _, message := range node.unacknowledged {
					write(message)
				}
				mutex.Unlock()
			}
		}()
	}
	stdin := bufio.NewReader(os.Stdin)
	for {
		line, err := stdin.ReadBytes('\n')
		if err != nil {
			return // stdin has ended
		}
		// stdout is for messages only: do not use fmt.Println.
		fmt.Fprintf(os.Stderr, "got %s", line)
		var request Message
		lines := json.NewDecoder(bytes.NewReader(line))
		lines.UseNumber() // a float64 would change large numbers
		if err := lines.Decode(&request); err != nil || request.Body == nil {
			fmt.Fprintln(os.Stderr, "not a message:", err)
			continue
		}
		mutex.Lock()
		if node.id == "" || node.id == request.Dest {
			node.handle(request)
		}
		mutex.Unlock()
	}
}
