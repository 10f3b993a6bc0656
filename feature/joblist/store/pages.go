package store

import (
	"context"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// pageBytes bounds the contents in a page of letters or timers, apart from its last row.
const pageBytes = 4 << 20

// LetterPage selects the next dead letters or replays of the group tasks.
type LetterPage struct {
	// Queues are row IDs.
	Queues []int64
	// PushedAt, Partition and Offset are the position after which the page begins.
	PushedAt          time.Time
	Partition, Offset int64
	// FailedSince passes over the dead letters from before it. It does not apply to replays.
	FailedSince time.Time
	// Task, if set, leaves out the woken jobs of other tasks. It does not apply to dead letters.
	Task string
	// Limit is the most rows.
	Limit int
}

// Letter is a dead letter or a replay.
type Letter struct {
	// Queue and Partition are row IDs, and Offset is the place of its message.
	Queue, Partition, Offset int64
	// PushedAt is the time of that message's segment.
	PushedAt time.Time
	// MessageID is that message's ID.
	MessageID uuid.UUID
	// Content is from segment.EncodeLetter, or nil for one that was passed over. Sealed says that it is encrypted.
	Content []byte
	Sealed  bool
}

// ListDeadLetters returns a page, newest message first. It is empty only at the end.
func ListDeadLetters(ctx context.Context, db *pg.DB, page LetterPage) ([]Letter, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Letter], sql("list_dead_letters"),
		page.Queues, page.PushedAt, page.Partition, page.Offset, page.Limit, pageBytes, page.FailedSince)
}

// ListReplays is ListDeadLetters for those that were replayed with the scope group, and for woken jobs.
func ListReplays(ctx context.Context, db *pg.DB, page LetterPage) ([]Letter, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Letter], sql("list_replays"),
		page.Queues, page.PushedAt, page.Partition, page.Offset, page.Limit, pageBytes, page.Task)
}

// SuspendedPage selects the next suspended jobs.
type SuspendedPage struct {
	// Queues are row IDs.
	Queues []int64
	// Task, if set, selects the jobs of one task.
	Task string
	// WakesAt and ID are the position after which the page begins.
	WakesAt time.Time
	ID      int64
	// Limit is the most rows.
	Limit int
}

// Suspended is a job that sleeps or waits.
type Suspended struct {
	Letter
	// WakesAt is the deadline of its wait, and ID that of its row.
	WakesAt time.Time
	ID      int64
	// Task is known even if Content cannot be decrypted.
	Task string
}

// ListSuspended returns a page, earliest deadline first. It is empty only at the end. It needs migration.Steps.
func ListSuspended(ctx context.Context, db *pg.DB, page SuspendedPage) ([]Suspended, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Suspended], sql("list_suspended"),
		page.Queues, page.WakesAt, page.ID, page.Limit, pageBytes, page.Task)
}

// TimerOrder is a way to go through timers.
type TimerOrder string

// The orders of timers.
const (
	// FewByDueTime sorts the queues' timers for each page.
	FewByDueTime TimerOrder = "pick_few_timers"
	// ManyByDueTime follows an index, and passes over the timers of the tenant's other queues.
	ManyByDueTime TimerOrder = "pick_tenant_timers"
	// DeadByAge returns the timers that will not be tried again, newest first.
	DeadByAge TimerOrder = "pick_dead_timers"
)

// TimerPage selects the next timers of some queues.
type TimerPage struct {
	// Tenant owns the queues.
	Tenant uuid.UUID
	// Queues are names.
	Queues []string
	// Order selects the timers.
	Order TimerOrder
	// At and MessageID are the position after which the page begins.
	At        time.Time
	MessageID uuid.UUID
	// Limit is the most rows.
	Limit int
}

// Timer is a delayed message.
type Timer struct {
	// At and MessageID are its position in the order.
	At        time.Time
	MessageID uuid.UUID
	// Queue is empty for one that was passed over, and so are the remaining fields.
	Queue string
	// Partition is nil if the message key selects it.
	Partition *string
	// TransactionID is that of its message.
	TransactionID string
	// Content, Zstd and Sealed are as in package timer.
	Content      []byte
	Zstd, Sealed bool
	// DeliverAt is the time that its sender has asked for, and CreatedAt when that was.
	DeliverAt, CreatedAt time.Time
	// LastError is why it last failed to fire.
	LastError string
}

// CountTimers counts those of a tenant's queues, up to a limit.
func CountTimers(ctx context.Context, db *pg.DB, tenant uuid.UUID, queues []string, limit int) (int, error) {
	return pg.ReadValue[int](ctx, db, sql("count_timers"), tenant, queues, limit)
}

// ListTimers returns a page, which is empty only at the end.
func ListTimers(ctx context.Context, db *pg.DB, page TimerPage) ([]Timer, error) {
	query := strings.Replace(sql("read_timers"), "/*picked*/", sql(string(page.Order)), 1)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Timer], query,
		page.Tenant, page.Queues, page.At, page.MessageID, page.Limit, pageBytes)
}
