package catalog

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

// QueueKey names a queue.
type QueueKey struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Name is unique within the tenant.
	Name string
}

// Queue is one version of a queue's row. It is shared, and must not be modified.
type Queue struct {
	QueueKey
	// History is the database history in which the row was read.
	History pg.History
	// ID is the row ID. A queue that is deleted and created again has a higher one.
	ID int64
	// WireID is the ID that clients see.
	WireID uuid.UUID
	// Namespace and Task let one pop select several queues.
	Namespace string
	Task      string
	// Options has defaults for what was never set.
	Options options.Options
	// Version rises with each change of the options.
	Version int64
	// Format is the record format of new segments.
	Format int16
	// CreatedAt is when the queue was created.
	CreatedAt time.Time
	// ReadAt is when the row was read, on this broker's clock.
	ReadAt time.Time
	// Activity is the same for all versions.
	Activity *process.Activity
	// groupLimits has the partition-delivery groups that have settings or pending replays, by ID.
	groupLimits map[int64]GroupLimit
}

// SameRow reports whether other, which may be nil, is a version of the same row.
func (q *Queue) SameRow(other *Queue) bool {
	return other != nil && other.ID == q.ID && other.History == q.History
}

// TakesMetadata reports whether the queue can store records of the format and, with byKey, route them by key.
func (q *Queue) TakesMetadata(format int16, byKey bool) bool {
	return q.Format >= format && (q.Options.Keyed() || !byKey)
}

// Full reports whether the leader has found the queue at its maxBytes.
func (q *Queue) Full() bool { return q.Options.MaxBytes > 0 && q.Options.Size().Full() }

// SkipsOffsets reports whether the group may pass offsets without a delivery.
func (q *Queue) SkipsOffsets(group int64) bool {
	return q.Options.EverCompacted() || q.groupLimits[group].Filter != ""
}

// TallyGroup names one of the queue's groups for the group statistics.
func (q *Queue) TallyGroup(name string) tally.Group { return tally.Group{Queue: q.ID, Name: name} }

// GroupLimit has the settings of a group with partition delivery. They are copied into the queue's options, whose
// version every claim checks.
type GroupLimit struct {
	// Paused keeps the group's pops empty.
	Paused bool `json:"paused"`
	// RatePerSecond is 0 for no limit.
	RatePerSecond float64 `json:"ratePerSecond"`
	// Filter is a digest of the group's topics and filter, or empty if it has neither.
	Filter string `json:"filter"`
	// Replays says that the group may have pending replays.
	Replays bool `json:"replays"`
}

func parseGroupLimits(options []byte) map[int64]GroupLimit {
	if !bytes.Contains(options, []byte(`"groupLimits"`)) {
		return nil
	}

	var stored struct {
		Limits map[int64]GroupLimit `json:"groupLimits"`
	}
	_ = json.Unmarshal(options, &stored) // the catalog reports unreadable options
	return stored.Limits
}

// NewRow returns the row for a new queue. The first two dot-separated parts of its name are its namespace and task.
func NewRow(key QueueKey) pg.NewQueue {
	q := pg.NewQueue{QueueName: pg.QueueName{Tenant: key.Tenant, Name: key.Name}}
	namespace, rest, dotted := strings.Cut(key.Name, ".")
	q.Namespace = namespace
	if dotted {
		q.Task, _, _ = strings.Cut(rest, ".")
	}
	return q
}

// LogName returns the full name of one of the queue's partitions.
func (q *Queue) LogName(partition string) pg.LogName {
	return pg.LogName{Tenant: q.Tenant, Queue: q.Name, Partition: partition}
}

// GroupLimit returns the limits of a group with partition delivery, or the zero value if it has none.
func (q *Queue) GroupLimit(group int64) GroupLimit { return q.groupLimits[group] }

// FullCause returns the refusal of a push to the full queue.
func (q *Queue) FullCause() fault.Cause {
	const format = "queue %.100q is full (queue_full): it has reached its maxBytes of %s; send again once retention " +
		"has made room, or raise the limit. `waggle why QUEUE` shows what holds retention back"
	detail := fmt.Sprintf(format, q.Name, queuesize.Format(q.Options.MaxBytes))
	return fault.Cause{Reason: fault.QueueFull, Detail: detail}
}
