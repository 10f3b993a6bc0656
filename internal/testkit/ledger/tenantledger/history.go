package tenantledger

import (
	"encoding/json"
	"fmt"
	"sync"
)

// phase is a part of a run. Phases follow each other in this order.
type phase int

const (
	beforeBackup phase = iota
	duringBackup
	afterBackup
	duringRestore
	afterRestore
)

func (p phase) String() string {
	return [...]string{
		"before the backup", "during the backup", "after the backup", "during the restore", "after the restore",
	}[p]
}

// place is a partition. Partition is empty where a protocol does not name it, as in SQS.
type place struct {
	Tenant    string `json:"tenant"`
	Queue     string `json:"queue"`
	Partition string `json:"partition"`
}

func (p place) String() string { return p.Tenant + "/" + p.Queue + "/" + p.Partition }

// message is a payload. No two have the same serial number.
type message struct {
	place
	Serial int `json:"serial"`
}

func (m message) String() string { return fmt.Sprintf("message %d of %s", m.Serial, m.place) }

func (m message) encode() []byte {
	payload, err := json.Marshal(m)
	if err != nil {
		panic(err) // it has only strings and a number
	}
	return payload
}

// decode returns the zero message, which belongs to no tenant, for a payload that the load did not write.
func decode(payload []byte) message {
	var m message
	if err := json.Unmarshal(payload, &m); err != nil {
		return message{}
	}
	return m
}

// noOffset stands for an offset that the response did not name.
const noOffset = -1

// request says how and when a client asked.
type request struct {
	broker, kind string
	began        phase
}

func (r request) String() string { return fmt.Sprintf("%s through %s %s", r.kind, r.broker, r.began) }

// push is an acknowledged message.
type push struct {
	request
	offset int64
	ended  phase
}

// read is a message that a client received from a place.
type read struct {
	request
	message message
	from    place
	offset  int64
}

// delivery is a message that a group received from its own queue.
type delivery struct {
	message message
	group   string
}

// history is what the clients of a run were told. It is safe for concurrent use.
type history struct {
	mu         sync.Mutex // guards what follows
	phase      phase
	serial     int
	pushes     map[message]push
	reads      map[read]bool
	deliveries map[delivery]bool
	// logs holds the partitions at the end of the run, as each broker returned them.
	logs map[place]map[string][]message
}

func newHistory() *history {
	return &history{
		pushes: map[message]push{}, reads: map[read]bool{}, deliveries: map[delivery]bool{},
		logs: map[place]map[string][]message{},
	}
}

func (h *history) enter(next phase) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.phase = next
}

func (h *history) now() phase {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.phase
}

func (h *history) newMessage(to place) message {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.serial++
	return message{to, h.serial}
}

func (h *history) notePush(r request, m message, offset int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.pushes[m] = push{r, offset, h.phase}
}

func (h *history) noteRead(r read) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads[r] = true
}

func (h *history) noteDelivery(r read, group string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads[r] = true
	if r.crossing() == "" {
		h.deliveries[delivery{r.message, group}] = true
	}
}

func (h *history) noteLog(broker string, of place, log []message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.logs[of] == nil {
		h.logs[of] = map[string][]message{}
	}
	h.logs[of][broker] = log
}
