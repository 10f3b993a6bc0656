package broker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/broker/internal/process"
	"waggle/fault"
	"waggle/internal/domain/queuesize"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

type queueKey struct {
	tenant uuid.UUID
	name   string
}

// queue is one version of a queue row; it is never changed.
type queue struct {
	queueKey
	history   pg.History // in which the row was read
	id        int64
	wire      uuid.UUID
	namespace string
	task      string
	options   options.Options
	version   int64
	format    int16
	made      time.Time
	readAt    time.Time // on this broker's clock
	activity  *process.Activity
	// groupLimits has the partition-delivery groups that have settings or pending replays, by ID.
	groupLimits map[int64]groupLimit
}

// sameRow reports whether other, which may be nil, is a version of the same row.
func (q *queue) sameRow(other *queue) bool {
	return other != nil && other.id == q.id && other.history == q.history
}

func (q *queue) takesMetadata(format int16, byKey bool) bool {
	return q.format >= format && (q.options.Keyed() || !byKey)
}

func (q *queue) full() bool { return q.options.MaxBytes > 0 && q.options.Size().Full() }

// skipsOffsets reports whether the group may pass offsets without a delivery.
func (q *queue) skipsOffsets(group int64) bool {
	return q.options.EverCompacted() || q.groupLimits[group].Filter != ""
}

func (q *queue) group(name string) tally.Group { return tally.Group{Queue: q.id, Name: name} }

// groupLimit is an entry of the groupLimits member of a queue's stored options.
type groupLimit struct {
	Paused        bool    `json:"paused"`
	RatePerSecond float64 `json:"ratePerSecond"`
	// Filter is a digest of the group's topics and filter, or empty if it has neither.
	Filter string `json:"filter"`
	// Replays says that the group may have pending replays.
	Replays bool `json:"replays"`
}

func parseGroupLimits(options []byte) map[int64]groupLimit {
	if !bytes.Contains(options, []byte(`"groupLimits"`)) {
		return nil
	}

	var stored struct {
		Limits map[int64]groupLimit `json:"groupLimits"`
	}
	_ = json.Unmarshal(options, &stored) // the catalog reports unreadable options
	return stored.Limits
}

// newQueue derives namespace and task as the contract has it for queues that are not configured.
func newQueue(key queueKey) pg.NewQueue {
	q := pg.NewQueue{QueueName: pg.QueueName{Tenant: key.tenant, Name: key.name}}
	namespace, rest, dotted := strings.Cut(key.name, ".")
	q.Namespace = namespace
	if dotted {
		q.Task, _, _ = strings.Cut(rest, ".")
	}
	return q
}

// LogName returns the full name of one of the queue's partitions.
func (q *queue) LogName(partition string) pg.LogName {
	return pg.LogName{Tenant: q.tenant, Queue: q.name, Partition: partition}
}

// GroupLimit returns the limits of a group with partition delivery, or the zero value if it has none.
func (q *queue) GroupLimit(group int64) groupLimit { return q.groupLimits[group] }

func (q *queue) fullCause() fault.Cause {
	const format = "queue %.100q is full (queue_full): it has reached its maxBytes of %s; send again once retention " +
		"has made room, or raise the limit. `waggle why QUEUE` shows what holds retention back"
	detail := fmt.Sprintf(format, q.name, queuesize.Format(q.options.MaxBytes))
	return fault.Cause{Reason: fault.QueueFull, Detail: detail}
}
