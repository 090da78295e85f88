// Messages, calls, timers and services. Your code is in main.go.
//
// Handlers and timers run one at a time, with the node's mutex: others run only during a call, a sleep or a wait.
// Any goroutine can send and call. One that `go` starts lacks that mutex, so its data needs a lock of your own.

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// Message is one line.
type Message struct {
	Src  string `json:"src"`
	Dest string `json:"dest"`
	Body Body   `json:"body"`

	hasResponse bool
	earlier     chan struct{} // closed when the handlers of all earlier lines have started
}

// Body has the fields of a message.
type Body map[string]any

// get stores a field in the variable that target points to. A missing or invalid field is error 12.
func (b Body) get(field string, target any) error {
	value, ok := b[field]
	if !ok {
		return &Error{12, field + " is missing"}
	}
	if err := decode(encode(value), target); err != nil {
		return &Error{12, field + ": " + err.Error()}
	}
	return nil
}

// with returns a copy of the body with one more field.
func (b Body) with(field string, value any) Body {
	result := Body{}
	for name, old := range b {
		result[name] = old
	}
	result[field] = value
	return result
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

func decode(text []byte, target any) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // a float64 would change large numbers
	return decoder.Decode(target)
}

// Error is an error of the protocol (`messenger help errors`). If a handler returns it, it is the response.
type Error struct {
	Code int
	Text string
}

func (e *Error) Error() string { return fmt.Sprintf("error %d: %s", e.Code, e.Text) }

func hasCode(err error, code int) bool {
	var known *Error
	return errors.As(err, &known) && known.Code == code
}

// Node has the connection of this process to the cluster.
type Node struct {
	id    string   // "n1"
	ids   []string // all nodes
	peers []string // all other nodes

	mutex  sync.Mutex // held by the running handler or timer
	handle func(kind string, request *Message) error

	tables      sync.Mutex // guards the next fields, and the change of id
	nextReplyID int
	nextCallID  int
	calls       map[int]chan Message // by msg_id
	reported    map[string]string    // the last value of each key of the state, as JSON
}

var random = rand.New(&sharedSource{Source: rand.NewSource(time.Now().UnixNano())})

// sharedSource lets any goroutine draw random numbers.
type sharedSource struct {
	rand.Source
	mutex sync.Mutex
}

func (s *sharedSource) Int63() int64 {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.Source.Int63()
}

// Calls have a random start: after a restart, a late response to the killed process must not match a new call.
var node = &Node{nextCallID: 1<<20 + random.Intn(1<<30), calls: map[int]chan Message{}, reported: map[string]string{}}

// send sends a message that gets no response.
func (n *Node) send(dest string, body Body) {
	n.tables.Lock()
	defer n.tables.Unlock()
	fmt.Printf("%s\n", encode(Message{Src: n.id, Dest: dest, Body: body}))
}

// reply sends the response, if the request has a msg_id.
func (n *Node) reply(request *Message, body Body) {
	n.tables.Lock()
	defer n.tables.Unlock()
	if msgID, ok := request.Body["msg_id"]; ok {
		body = body.with("in_reply_to", msgID).with("msg_id", n.nextReplyID)
		fmt.Printf("%s\n", encode(Message{Src: request.Dest, Dest: request.Src, Body: body}))
		n.nextReplyID++
		request.hasResponse = true
	}
}

// call sends a request and returns the body of its response, or an *Error, with code 0 after the timeout.
func (n *Node) call(dest string, body Body, timeout time.Duration) (Body, error) {
	n.tables.Lock()
	msgID, responses := n.nextCallID, make(chan Message, 1)
	n.nextCallID++
	n.calls[msgID] = responses
	n.tables.Unlock()
	defer n.endCall(msgID)
	n.send(dest, body.with("msg_id", msgID))

	isHandler := holdsMutex()
	if isHandler {
		n.mutex.Unlock()
		defer n.mutex.Lock()
	}
	select {
	case <-time.After(timeout):
		return nil, &Error{0, fmt.Sprintf("no response from %s within %v", dest, timeout)}
	case message := <-responses:
		if isHandler {
			<-message.earlier
		}
		response := message.Body
		if response["type"] != "error" {
			return response, nil
		}
		failure := &Error{Code: 13}
		_, _ = response.get("code", &failure.Code), response.get("text", &failure.Text) // both are optional
		return nil, failure
	}
}

// endCall returns the channel of a pending call, or nil: a response can arrive late, or twice.
func (n *Node) endCall(msgID int) chan Message {
	n.tables.Lock()
	defer n.tables.Unlock()
	responses := n.calls[msgID]
	delete(n.calls, msgID)
	return responses
}

func (n *Node) sleep(duration time.Duration) {
	n.wait(func() { time.Sleep(duration) })
}

// wait lets other handlers run while the function blocks: node.wait(group.Wait), or node.wait(lock.Lock).
func (n *Node) wait(block func()) {
	if holdsMutex() {
		n.mutex.Unlock()
		defer n.mutex.Lock()
	}
	// In its own goroutine, the function can call and sleep too.
	done := make(chan struct{})
	go func() { block(); close(done) }()
	<-done
}

// holdsMutex reports whether this goroutine is a handler or a timer. Go has no ids of goroutines, but only these run in attempt.
func holdsMutex() bool {
	var callers [32]uintptr
	for skipped := 0; ; skipped += len(callers) {
		count := runtime.Callers(skipped, callers[:])
		for _, caller := range callers[:count] {
			if runtime.FuncForPC(caller-1).Entry() == reflect.ValueOf(attempt).Pointer() {
				return true
			}
		}
		if count < len(callers) {
			return false
		}
	}
}

// state reports the changed values to the test: node.state("role", "leader", "term", 3). See `messenger logs --at`.
func (n *Node) state(keysAndValues ...any) {
	n.tables.Lock()
	defer n.tables.Unlock()
	changed := ""
	for i := 0; i+1 < len(keysAndValues); i += 2 {
		value, err := json.Marshal(keysAndValues[i+1])
		if err != nil {
			value = encode(fmt.Sprint(keysAndValues[i+1]))
		}
		if key := fmt.Sprint(keysAndValues[i]); n.reported[key] != string(value) {
			n.reported[key] = string(value)
			changed += fmt.Sprintf(" %s=%s", key, value)
		}
	}
	if changed != "" {
		log.Println("state!" + changed)
	}
}

// agree fails the test if any node reports another value for the key. See `messenger help agree`.
func (n *Node) agree(key string, value any) {
	text := string(encode(value))
	// JSON lacks the fields in lower case. The plain text has them, but prints a pointer as its address.
	if plain := fmt.Sprintf("%+v", value); strings.Contains(text, "{}") && !strings.Contains(plain, "0x") {
		text = plain
	}
	fmt.Fprintf(os.Stderr, "agree! %s: %s\n", strings.ReplaceAll(key, ": ", " "), text)
}

// spawn runs the function in the background. Unlike `go`, it takes the mutex.
func (n *Node) spawn(task func() error) {
	go func() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		attempt(task)
	}()
}

// every spawns the function at this interval, once the node has its id.
func (n *Node) every(interval time.Duration, task func() error) {
	n.spawn(func() error {
		for {
			n.sleep(interval)
			if n.id != "" {
				n.spawn(task)
			}
		}
	})
}

// attempt runs the function. It logs its error or panic, and returns it as an *Error.
//
//go:noinline
func attempt(task func() error) (failure *Error) {
	defer func() {
		if bug := recover(); bug != nil {
			log.Printf("panic: %v\n%s", bug, debug.Stack())
			failure = &Error{13, fmt.Sprint("panic: ", bug)}
		}
	}()
	if err := task(); err != nil {
		if !errors.As(err, &failure) {
			failure = &Error{13, err.Error()}
			err = failure
		}
		log.Println(err)
	}
	return failure
}

// run passes each request to the function, until stdin ends.
func (n *Node) run(handle func(kind string, request *Message) error) {
	n.handle = handle
	log.SetFlags(0)
	stdin := bufio.NewReader(os.Stdin)
	// Handlers start in the order of the lines. This loop never waits for one, because a handler can wait for a response.
	started := make(chan struct{})
	close(started)
	for {
		line, _ := stdin.ReadBytes('\n')
		if len(line) == 0 {
			<-started
			n.mutex.Lock()
			return
		}
		if request := n.receive(line, started); request != nil {
			own := make(chan struct{})
			started = own
			go func() {
				<-request.earlier
				n.mutex.Lock()
				defer n.mutex.Unlock()
				close(own)
				n.serve(request)
			}()
		}
	}
}

// receive passes a response to its call, or returns a request.
func (n *Node) receive(line []byte, earlier chan struct{}) *Message {
	message := Message{earlier: earlier}
	if err := decode(line, &message); err != nil || message.Body == nil {
		log.Printf("not a message: %s", line)
		return nil
	}
	var msgID int
	if message.Body.get("in_reply_to", &msgID) != nil {
		return &message
	}
	if responses := n.endCall(msgID); responses != nil {
		responses <- message
	}
	return nil
}

func (n *Node) serve(request *Message) {
	if n.id != "" && n.id != request.Dest {
		return
	}
	failure := attempt(func() error { return n.dispatch(request) })
	if failure != nil && !request.hasResponse {
		n.reply(request, Body{"type": "error", "code": failure.Code, "text": failure.Text})
	}
}

func (n *Node) dispatch(request *Message) error {
	kind, _ := request.Body["type"].(string)
	if kind == "init" {
		return n.init(request)
	}
	if n.id == "" {
		return &Error{11, "no init yet"}
	}
	return n.handle(kind, request)
}

func (n *Node) init(request *Message) error {
	id, ids := "", []string{}
	if request.Body.get("node_id", &id) != nil || request.Body.get("node_ids", &ids) != nil {
		return &Error{12, "node_id or node_ids is missing"}
	}
	if n.id != "" && (n.id != id || !reflect.DeepEqual(n.ids, ids)) {
		return &Error{22, "this node is " + n.id + " already"}
	}
	n.tables.Lock()
	n.id, n.ids, n.peers = id, ids, nil
	n.tables.Unlock()
	for _, other := range ids {
		if other != id {
			n.peers = append(n.peers, other)
		}
	}
	n.reply(request, Body{"type": "init_ok"})
	return nil
}

// KV is a client of lin-kv, seq-kv or lww-kv (`messenger help services`).
type KV string

// read stores the value in the variable that target points to. If the key does not exist, the variable keeps its value.
func (kv KV) read(key, target any) error {
	response, err := node.call(string(kv), Body{"type": "read", "key": key}, time.Second)
	if hasCode(err, 20) {
		return nil
	}
	if err != nil {
		return err
	}
	return decode(encode(response["value"]), target)
}

func (kv KV) write(key, value any) error {
	_, err := node.call(string(kv), Body{"type": "write", "key": key, "value": value}, time.Second)
	return err
}

// cas replaces from by to, or returns false if the value is not from. A missing key is error 20 unless create is set.
func (kv KV) cas(key, from, to any, create bool) (bool, error) {
	body := Body{"type": "cas", "key": key, "from": from, "to": to, "create_if_not_exists": create}
	_, err := node.call(string(kv), body, time.Second)
	if hasCode(err, 22) {
		return false, nil
	}
	return err == nil, err
}
