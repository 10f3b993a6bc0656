// Package audit reports administrative changes from the code that makes them.
//
// A protocol puts the caller into the context of an administrative request, with [WithActor]. The code that makes the
// change, which all protocols share, then describes it:
//
//	err := db.Write(ctx, func(tx pg.Tx) error {
//		// Delete the schedule, then:
//		audit.Stage(tx, audit.Change{Tenant: tenant, Action: "schedule.delete", Target: name, Old: settings})
//		return nil
//	})
//
// A change in several transactions uses [Begin], and one outside the database calls [Record] afterwards. Without an
// actor they all do nothing, so the data plane and the broker's own maintenance leave no entries.
//
// Package audittrail logs and stores the entries.
package audit

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Via is the interface through which a change was requested.
type Via string

// The interfaces.
const (
	HTTP      Via = "http"
	Kafka     Via = "kafka"
	SQS       Via = "sqs"
	Dashboard Via = "dashboard"
	Embedded  Via = "embedded"
	// Database is a command that connects to PostgreSQL itself.
	Database Via = "database"
	// Signal is a signal to the broker's process.
	Signal Via = "signal"
)

// Actor is the caller who requests a change.
type Actor struct {
	// Subject is the credential's name, or empty without authentication.
	Subject string
	// Address is where the request came from.
	Address string
	// ForwardedFor is the X-Forwarded-For header, which is not verified.
	ForwardedFor string
	// Via is the interface that it used.
	Via Via
}

// Outcome says how much of a change was made. The zero value means all of it.
type Outcome string

// The outcomes of requests that failed.
const (
	// Partial means that the request failed after a part of its work had been committed.
	Partial Outcome = "partial"
	// Unknown means that the change may or may not have been made.
	Unknown Outcome = "unknown"
)

// Change describes one administrative change. It must hold no payload and no secret. Its texts need not be valid or
// short: the trail sees to both.
type Change struct {
	// ID is set by Begin, so that each report of the work updates one entry.
	ID uuid.UUID
	// Tenant owns the target. It is ignored if Cluster is set.
	Tenant uuid.UUID
	// Cluster marks a change that belongs to no tenant, and that only operators may see.
	Cluster bool
	// Action has the form "noun.verb", such as "queue.delete".
	Action string
	// Queue is the affected queue, if there is one.
	Queue string
	// Target names what the action's noun stands for, such as a group or a schedule. The default is Queue.
	Target string
	// Old and New are the settings before and after, as Values or anything else that encodes as a JSON object. If both
	// are set, only the settings that differ are kept, and nothing is recorded if none does.
	Old, New any
	// Details are the request's parameters and results, such as the number of removed messages.
	Details Values
	// Outcome is set if the request failed.
	Outcome Outcome
}

// Tx is the transaction that pg.DB.Write passes to its function.
type Tx interface {
	Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
	QueryRow(context.Context, string, ...any) pgx.Row
}

// Trail logs and stores changes.
type Trail interface {
	// Record takes a change that has been made. It works with a cancelled context too.
	Record(ctx context.Context, actor Actor, change Change)
	// Insert stores changes in the transaction that makes them. ended logs them, and may be nil.
	Insert(ctx context.Context, tx Tx, actor Actor, changes []Change) (ended func(Outcome), err error)
}

type requestKey struct{}

// request is what the context of an administrative request carries.
type request struct {
	trail Trail
	actor Actor
	// change is from Attach and work from Begin. Both may be nil.
	change *Change
	work   *Work
}

func requestOf(ctx context.Context) *request {
	found, _ := ctx.Value(requestKey{}).(*request)
	return found
}

// WithActor returns a context whose changes go to the trail. With a nil trail, nothing is recorded.
func WithActor(ctx context.Context, trail Trail, actor Actor) context.Context {
	if trail == nil {
		return ctx
	}
	return context.WithValue(ctx, requestKey{}, &request{trail: trail, actor: actor})
}

// Active reports whether changes are recorded, for callers that need a statement to describe one.
func Active(ctx context.Context) bool { return requestOf(ctx) != nil }

// Record reports a change that has been made. Prefer Stage, whose entry also survives a crash.
func Record(ctx context.Context, change Change) {
	if r := requestOf(ctx); r != nil {
		r.trail.Record(ctx, r.actor, change)
	}
}
