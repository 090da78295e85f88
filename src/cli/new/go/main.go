// A node for Maelstrom: echo and broadcast. Stdout is for messages only: log with log.Println.
package main

import "time"

// retryEvery is the time between a failed call and its retry. With 0 each message is sent once, and a partition can drop it.
const retryEvery = 0 * time.Millisecond

var messages = map[int]bool{}

// handle gets each request with its type. If it returns an error, that is the response.
func handle(kind string, request *Message) error {
	var message int
	switch kind {
	case "echo":
		var echo any
		if err := request.Body.get("echo", &echo); err != nil {
			return err
		}
		node.reply(request, Body{"type": "echo_ok", "echo": echo})
	case "topology": // The test suggests neighbours. This node sends to all others instead.
		node.reply(request, Body{"type": "topology_ok"})
	case "broadcast": // A client adds a message.
		if err := request.Body.get("message", &message); err != nil {
			return err
		}
		messages[message] = true
		for _, peer := range node.peers {
			peer := peer
			node.spawn(func() error { return gossip(peer, message) })
		}
		node.reply(request, Body{"type": "broadcast_ok"})
	case "gossip": // Another node forwards a message. This type is not part of Maelstrom's protocol: you can change it.
		if err := request.Body.get("message", &message); err != nil {
			return err
		}
		messages[message] = true
		node.reply(request, Body{"type": "gossip_ok"})
	case "read":
		all := []int{}
		for message := range messages {
			all = append(all, message)
		}
		node.reply(request, Body{"type": "read_ok", "messages": all})
	default:
		return &Error{10, kind + " is not supported"}
	}
	return nil
}

func gossip(peer string, message int) error {
	for {
		_, err := node.call(peer, Body{"type": "gossip", "message": message}, time.Second)
		if err == nil || retryEvery == 0 {
			return err
		}
		node.sleep(retryEvery)
	}
}

func main() {
	node.run(handle)
}
