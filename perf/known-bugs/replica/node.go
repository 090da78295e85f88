// Package replica has what paxos and snapshots share. One lock guards a whole program; only Call and Sleep release it.
package replica

import (
	"bufio"
	crypto "crypto/rand"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"sync"
	"time"
)

// Error codes. After Timeout an operation may have happened; after the others it has not.
const (
	Timeout     = 0
	Unavailable = 11
	NoKey       = 20
	Mismatch    = 22
)

// Body is the body of an outgoing message.
type Body = map[string]any

// Message is an incoming message.
type Message struct {
	Src       string `json:"-"`
	Type      string
	Code      int
	ID        int `json:"msg_id"`
	InReplyTo int `json:"in_reply_to"`
	body      []byte
}

var (
	Self       string
	Index      int // of Self in All
	All, Peers []string

	bug       = flag.String("bug", "", "the bug to switch on: see rare.tsv")
	mu        sync.Mutex
	lastID    int
	calls     = map[int]chan Message{}
	lastState string
)

// Bug reports whether this bug is switched on.
func Bug(name string) bool { return *bug == name }

// Logf writes a line with the time.
func Logf(format string, values ...any) {
	fmt.Fprintf(os.Stderr, "%s %s\n", time.Now().Format("2006/01/02 15:04:05.000000"), fmt.Sprintf(format, values...))
}

// State logs the state of the node if it has changed.
func State(format string, values ...any) {
	if state := fmt.Sprintf(format, values...); state != lastState {
		lastState = state
		os.Stderr.WriteString("state! " + state + "\n")
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Error returns the body of an error.
func Error(code int) Body { return Body{"type": "error", "code": code} }

// Is reports whether the message is an error with this code.
func (m Message) Is(code int) bool { return m.Type == "error" && m.Code == code }

// Decode reads the body into a value.
func (m Message) Decode(into any) { must(json.Unmarshal(m.body, into)) }

// Reply responds to the message.
func (m Message) Reply(body Body) {
	body["in_reply_to"] = m.ID
	Send(m.Src, body)
}

// Relay responds to the message with the body of another response.
func (m Message) Relay(response Message) {
	var body Body
	response.Decode(&body)
	m.Reply(body)
}

// Send sends a message.
func Send(dest string, body any) {
	must(json.NewEncoder(os.Stdout).Encode(Body{"src": Self, "dest": dest, "body": body}))
}

// Go starts a task, which may use Call and Sleep.
func Go(task func()) {
	go func() {
		mu.Lock()
		defer mu.Unlock()
		task()
	}()
}

// Sleep lets other tasks run for some milliseconds.
func Sleep(millis int) {
	mu.Unlock()
	defer mu.Lock()
	time.Sleep(time.Duration(millis) * time.Millisecond)
}

// Every runs a function again and again.
func Every(millis int, tick func()) {
	Go(func() {
		for {
			Sleep(millis)
			tick()
		}
	})
}

// Call sends a request and waits for its response. After a second it returns the error Timeout.
func Call(dest string, body Body) Message {
	lastID++
	response := make(chan Message, 1)
	calls[lastID], body["msg_id"] = response, lastID
	defer delete(calls, lastID)
	Send(dest, body)
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	mu.Unlock()
	defer mu.Lock()
	select {
	case m := <-response:
		return m
	case <-timer.C:
		return Message{Type: "error", body: []byte(`{"type":"error","code":0}`)}
	}
}

// Run calls start at init, and then handle for each request.
func Run(start func(), handle func(Message)) {
	flag.Parse()
	var seed int64
	must(binary.Read(crypto.Reader, binary.BigEndian, &seed))
	rand.Seed(seed)
	lastID = rand.Intn(1<<20) * 100000 // A response from before a restart must match no call.
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<26)
	for lines.Scan() {
		var envelope struct {
			Src  string
			Body json.RawMessage
		}
		must(json.Unmarshal(lines.Bytes(), &envelope))
		m := Message{Src: envelope.Src, body: envelope.Body}
		m.Decode(&m)
		mu.Lock()
		switch {
		case m.InReplyTo != 0:
			select {
			case calls[m.InReplyTo] <- m:
			default:
			}
		case m.Type == "init":
			learnNames(m)
			start()
			m.Reply(Body{"type": "init_ok"})
		default:
			handle(m)
		}
		mu.Unlock()
	}
}

func learnNames(m Message) {
	var names struct {
		Self string   `json:"node_id"`
		All  []string `json:"node_ids"`
	}
	m.Decode(&names)
	Self, All = names.Self, names.All
	for index, name := range All {
		if name == Self {
			Index = index
		} else {
			Peers = append(Peers, name)
		}
	}
}
