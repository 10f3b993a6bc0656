// Package health decides what counts as a problem, and words it. `waggle doctor`, the dashboard and the alerts gather
// their facts in different ways, and all judge them here, so that they agree.
package health

import (
	"fmt"
	"time"
)

// MaxWait is how long a message or an outbox row may wait before it needs attention.
const MaxWait = time.Minute

// The remedies of the findings.
const (
	DeadLettersRemedy = "Run `waggle dlq list` to see the errors, " +
		"then `waggle dlq replay --scope group` or `waggle dlq delete`."
	DeadTimersRemedy = "Run `waggle timer list QUEUE` to see the errors, then `waggle timer retry` or " +
		"`waggle timer cancel`."
	LagRemedy = "Run `waggle why`, or add consumers; with partition delivery, up to one per partition. " +
		"If the group is no longer used, run `waggle group delete`."
	ConnectorRemedy    = "Run `waggle connector list` and `waggle outbox failed`, and check that there is a leader."
	SpoolPendingRemedy = "Restore the database or run `waggle spool maintenance off`. " +
		"Keep the spool directory until replay has finished."
	SpoolKeptRemedy     = "Run `waggle spool status`, fix the cause, then run `waggle spool replay`."
	SpoolFullRemedy     = "Raise --spool-bytes or free disk space. WG0441 in the broker log has the error."
	SpoolOrphanedRemedy = "Start a broker on that volume. If the volume is gone, run `waggle spool forget`."
	BrokerLostRemedy    = "Restart it unless it was removed on purpose. Check its log for why it exited."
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

// counted returns, for example, "1 timer" or "2 timers".
func counted(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
