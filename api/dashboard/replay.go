package dashboard

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/taskinfo"
)

// The choices of the field "scope".
const (
	failedGroupOnly = "only the group that failed it"
	everyGroup      = "every group of the queue"
)

const replayNote = "By default each message is delivered again only to the group that failed it, oldest first, " +
	"with its original IDs. Other groups and their webhooks see nothing."

var scopeField = field{
	Name: "scope", Label: "Deliver to", Value: failedGroupOnly, Choices: []string{failedGroupOnly, everyGroup},
	Help: "For every group, a copy is appended under a new transaction ID, and groups that completed the message " +
		"process it again. A destination's dead letters still go only to that destination. " +
		"In a compacted queue, the copy replaces any newer value of its key.",
}

// The choices of the field "restart".
const (
	keepSteps   = "continue after the stored steps"
	forgetSteps = "restart from the beginning"
)

var restartField = field{
	Name: "restart", Label: "Jobs with steps", Value: keepSteps, Choices: []string{keepSteps, forgetSteps},
	Help: "A restart forgets a job's steps and waits, so that they run again. Its idempotency key stays.",
}

func (v *visit) restarts() bool { return v.param("restart") == forgetSteps }

// restartFields offers a restart only for the queue of an app, whose jobs can have steps.
func restartFields(queues ...string) []field {
	for _, queue := range queues {
		if _, isOfApp := taskinfo.AppOf(queue); isOfApp {
			return []field{restartField}
		}
	}
	return nil
}

// replayScope reaches other groups only if the form says so.
func (v *visit) replayScope() client.ReplayScope {
	return choose(v.param("scope") == everyGroup, client.ScopeQueue, client.ScopeGroup)
}

func (v *visit) replayFields() []field {
	return append([]field{scopeField}, v.retryJobFields()...)
}

func (v *visit) retryJobFields() []field {
	fields, queues := v.confirmLetters()
	return append(fields, restartFields(queues...)...)
}

func (v *visit) replayLetters() error {
	err := v.eachLetter("replayed", func(id string) error {
		replay := client.Replay{ID: id, Scope: v.replayScope(), Restart: v.restarts()}
		return errorOf(v.client.ReplayDeadLetter(v.ctx, replay))
	})
	return v.explainReplay(err)
}

const taskCountTimeout = 6 * time.Second

func (v *visit) replayAllFields() []field {
	ctx := v.ctx
	if v.hasAny("task") { // this count reads every dead letter, and the form works without its end
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, taskCountTimeout)
		defer cancel()
	}
	counts, err := v.countAll(ctx)
	if ctx.Err() != nil {
		v.Stats = []stat{{"Dead letters", "At least " + number(counts.Remaining).Text}}
	} else if v.permitted(err) {
		v.Stats = []stat{{"Dead letters", number(counts.Remaining).Text}}
	}

	fields := []field{
		{Name: "contains", Label: "Error contains (optional)", Help: "Replays only these. Case matters."},
		scopeField,
	}
	fields = append(fields, restartFields(v.param("queue"))...)
	return append(fields, v.boundFields(counts)...)
}

func (v *visit) replayAll() error {
	counts, err := v.client.ReplayDeadLetters(v.ctx, client.ReplayManyRequest{
		Queue: v.param("queue"), Group: v.param("group"), Task: v.param("task"), ErrorContains: v.param("contains"),
		To: v.confirmedUntil(), Scope: v.replayScope(), Restart: v.restarts(),
	})
	v.countLetters("replayed", counts.Replayed)

	switch {
	case err == nil && counts.Unreadable > 0:
		return refuse(http.StatusConflict, fmt.Sprintf("The task or error of %d dead letters is unknown, so they are "+
			"kept: give the broker the key that encrypted them.", counts.Unreadable))
	case err == nil && counts.Replayed == 0:
		return refuse(http.StatusNotFound, "No dead letter matches. They may have been replayed or deleted.")
	}
	return v.explainReplay(err)
}

// explainReplay words the refusals that the user can do something about.
func (v *visit) explainReplay(err error) error {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok && errors.Is(err, client.ErrConflict) {
		return refuse(http.StatusConflict, err.Error())
	}
	if !ok || refused.Reason != fault.MigrationRequired || !v.restarts() {
		return err
	}
	return refuse(http.StatusConflict, "Nothing was replayed: a restart needs a finalized upgrade. "+
		"Run `waggle migrate finalize`. Until then no job has steps, so a replay starts from the beginning anyway.")
}
