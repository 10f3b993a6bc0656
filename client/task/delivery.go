package task

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
)

// uuidBytes is the length of a UUID with hyphens, the only form that all SDKs recognize.
const uuidBytes = 36

// Delivery is the job that a handler is running. Its fields are for reading.
type Delivery struct {
	// ID is the message ID.
	ID string
	// Task is the task's name.
	Task string
	// Queue is APP.PRIORITY.
	Queue string
	// Key may be empty.
	Key string
	// Args is the payload.
	Args json.RawMessage
	// Headers are the message's.
	Headers map[string]string
	// Attempt counts the job's deliveries from 1, including snoozes.
	Attempt int

	client     *client.Client
	message    worker.Message[[]byte]
	flowHeader string

	mu sync.Mutex // guards what follows
	// flows counts the flows that this attempt has submitted, by name.
	flows map[string]int
	// unconfirmed has the ID of each *Flow whose last submit has failed.
	unconfirmed map[any]string
}

type deliveryKey struct{}

// Current returns the job of a handler's context, or nil for any other context.
func Current(ctx context.Context) *Delivery {
	job, _ := ctx.Value(deliveryKey{}).(*Delivery)
	return job
}

// Progress replaces the job's progress with a value of at most 4 KiB, as worker.Message.Progress does.
func (d *Delivery) Progress(value any) error { return d.message.Progress(value) }

// nextFlowID returns an ID that the job's other attempts repeat, in any SDK; see docs/reference/task-routes.md.
func (d *Delivery) nextFlowID(flow any, name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()

	if id, found := d.unconfirmed[flow]; found {
		delete(d.unconfirmed, flow)
		return id
	}

	if d.flows == nil {
		d.flows = map[string]int{}
		d.unconfirmed = map[any]string{}
	}
	earlier := d.flows[name]
	d.flows[name]++

	sum := sha256.Sum256(fmt.Appendf(nil, "%s\n%s\n%s\n%d", d.Queue, d.identity(), name, earlier))
	return hex.EncodeToString(sum[:])
}

// keepFlowID makes the flow's next submit repeat a failed one, which may have started it.
func (d *Delivery) keepFlowID(flow any, id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unconfirmed[flow] = id
}

// identity prefers the transaction ID, which survives a replay, unless a sender may use it again for another job.
func (d *Delivery) identity() string {
	first := jobinfo.OriginalID(d.message.TransactionID, d.Headers[jobinfo.ReplayOfHeader])
	isUUID := len(first) == uuidBytes && uuid.Validate(first) == nil
	if isUUID || strings.HasPrefix(first, "schedule:") {
		return first
	}
	return d.ID
}
