package memorybroker

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

var (
	errUndoing    = &conflict{code: "job_undoing", text: "the job is being undone"}
	errNotUndoing = &conflict{code: "not_undoing", text: "the job is not being undone"}
	errNotUndone  = errors.New("the handler has returned without undoing the job's steps")
)

// undoing is the state of a job that has failed or been cancelled, and ends when its steps have been undone.
type undoing struct {
	// ending is how the job ends unless an undo fails.
	ending client.JobState
	// errors has that of the job, if it has failed, and those of the undos that have.
	errors []string
	// undos has one step of the kind undo for each step to undo, latest first.
	undos []client.JobStep
}

func (u *undoing) summary() string { return strings.Join(u.errors, "\n") }

// pending returns the names of the undos that are still to run.
func (u *undoing) pending() (names []string) {
	for _, undo := range u.undos {
		if undo.State == stepinfo.Waiting {
			names = append(names, undo.Name)
		}
	}
	return names
}

func (j *job) isUndoing() bool { return j.undoing != nil && !j.hasEnded() }

func (j *job) undoSteps() []client.JobStep {
	if j.undoing == nil {
		return nil
	}
	return j.undoing.undos
}

// giveUp ends a job that has not completed, after undoing its steps. If that has begun, it gives up only one undo.
func (b *Broker) giveUp(j *job, ending client.JobState) {
	if j.undoing != nil {
		name := j.undoing.pending()[0]
		j.undoing.ending = client.JobDeadLettered
		j.undoing.errors = append(j.undoing.errors, fmt.Sprintf("the undo of %q failed: %s", name, j.lastError()))
		failure, _ := json.Marshal(stepinfo.Failure{Type: "error", Message: j.lastError()}) // only strings
		b.endUndo(j, name, stepinfo.Failed, failure)
		return
	}

	state := &undoing{ending: ending}
	for _, s := range slices.Backward(j.steps) {
		if s.hasUndo {
			state.undos = append(state.undos, client.JobStep{
				Name: s.Name, Kind: stepinfo.KindUndo, State: stepinfo.Waiting, StartedAt: b.began.Add(b.now),
			})
		}
	}
	if len(state.undos) == 0 {
		b.end(j, ending)
		return
	}

	if ending == client.JobDeadLettered {
		state.errors = []string{j.lastError()}
	}
	j.undoing = state
	j.waits = nil
	j.failures = 0
	b.resumeAt(j, b.now)
}

// endUndo ends the job with its last undo, and then forgets the undone steps.
func (b *Broker) endUndo(j *job, name string, state stepinfo.State, failure json.RawMessage) {
	undone := map[string]bool{}
	for i := range j.undoing.undos {
		undo := &j.undoing.undos[i]
		if undo.Name == name && undo.State == stepinfo.Waiting {
			undo.State = state
			undo.EndedAt = b.began.Add(b.now)
			undo.Value = failure
		}
		undone[undo.Name] = undo.State == stepinfo.Completed
	}

	j.failures = 0
	if len(j.undoing.pending()) > 0 {
		b.resumeAt(j, b.now)
		return
	}
	j.steps = slices.DeleteFunc(j.steps, func(s *step) bool { return undone[s.Name] })
	j.lease = ""
	b.end(j, j.undoing.ending)
}

func (b *Broker) serveUndoing(r *http.Request) (any, error) {
	j := b.byID[r.FormValue("idempotencyKey")]
	if j == nil || !j.isUndoing() {
		return nil, errNotUndoing
	}
	return client.JobUndoing{Steps: j.copySteps(), Undos: j.undoing.pending(), Cancelled: j.isCancelled}, nil
}

func (b *Broker) serveUndo(request client.UndoRequest) (any, error) {
	j, err := b.leasedJob(request.StepRef)
	if err != nil {
		return nil, err
	}
	if !j.isUndoing() {
		return nil, errNotUndoing
	}

	b.endUndo(j, request.Name, stepinfo.Completed, nil)
	return map[string]int{"pending": len(j.undoing.pending())}, nil
}
