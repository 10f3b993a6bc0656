// Package health decides what counts as a problem, and words it. `waggle doctor`, the dashboard and the alerts gather
// their facts in different ways, and all judge them here, so that they agree.
package health

import (
	"fmt"
	"time"
)

// MaxWait is how long a message or an outbox row may wait before it needs attention.
const MaxWait = time.Minute

// The remedies of the findings. The summary gives the names that stand for QUEUE, GROUP and NAME.
const (
	DeadLettersRemedy = "Run `waggle dlq list QUEUE --group GROUP` to see the errors, " +
		"then `waggle dlq replay --queue QUEUE --group GROUP --scope group` or `waggle dlq delete QUEUE --group GROUP`."
	DeadTimersRemedy = "Run `waggle timer list QUEUE --dead` to see the errors, " +
		"then `waggle timer retry QUEUE KEY` or `waggle timer cancel QUEUE KEY`."
	LagRemedy = "Run `waggle why QUEUE --group GROUP`, or add consumers; with partition delivery, up to one per " +
		"partition. If the group is no longer used, run `waggle group delete GROUP --queue QUEUE`."
	ConnectorRemedy = "Run `waggle connector list`, and fix the error. For an outbox, check that there is a leader; " +
		"`waggle outbox failed NAME` lists its failed rows, which wait for `waggle outbox retry NAME`."
	SpoolPendingRemedy = "Restore the database or run `waggle spool maintenance off`. " +
		"Keep the spool directory until replay has finished."
	SpoolKeptRemedy     = "Run `waggle spool status`, fix the cause, then run `waggle spool replay`."
	SpoolFullRemedy     = "Raise --spool-bytes or free disk space. WG0441 in the broker log has the error."
	SpoolOrphanedRemedy = "Start a broker on that volume. If the volume is gone, run " +
		"`waggle spool forget ID` with the ID that `waggle spool status` shows."
	BrokerLostRemedy = "Restart it unless it was removed on purpose. Check its log for why it exited."
)

// Finding is one problem.
type Finding struct {
	// Name is the kind of problem, as `waggle doctor` names it.
	Name string
	// Summary says what is wrong. It contains names and errors from users, as plain text.
	Summary string
	// Remedy says what to do.
	Remedy string
}

func finding(name, remedy, format string, args ...any) *Finding {
	return &Finding{Name: name, Summary: fmt.Sprintf(format, args...), Remedy: remedy}
}

// Counted returns, for example, "1 timer" or "2 timers".
func Counted[N int | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
