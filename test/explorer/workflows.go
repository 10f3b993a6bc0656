package explorer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
)

// This file has the courses with undos, messages and overlapping waits. judge_workflows.go has their rules.

var workflowRoutes = list(post("/tasks/undo"), post("/tasks/send"), post("/tasks/waits"))

// aRace is the wait of a course in which a sleep, a message and a step race.
const aRace stepinfo.Kind = "race"

const (
	// theTopic is that of all messages.
	theTopic = "event"
	// mailTimeout ends each wait for a message, because a job that is stored twice or restarted never gets one.
	mailTimeout = 3 * time.Second
	// mailCount is how many messages a job is sent and waits for.
	mailCount = 2
)

// undo is one call of a step's undo function.
type undo struct {
	// step names the step, and value is what the function was given.
	step, value string
	at          moment
}

// submitUndone sends a job whose steps have undos. Its handler row or a cancellation makes them run.
func submitUndone(t *turn) error {
	c := newCourse(stepinfo.KindSleep, sleepTime/2)
	c.hasUndos = true
	_, err := t.submit(t.newSteppedJob(theKey, c))
	return err
}

// submitWithEarlyMail sends the messages at once, so they often arrive before the job starts.
func submitWithEarlyMail(t *turn) error {
	j := t.newSteppedJob("", newCourse(stepinfo.KindReceive, mailTimeout))
	if _, err := t.submit(j); err != nil {
		return err
	}
	t.locked(func() { t.settle(t.sending, accepted) })
	t.mail(j)
	return nil
}

// submitWithRacingMail sends the messages while the handler stores its wait and suspends the job.
func submitWithRacingMail(t *turn) error {
	return t.submitAndMail(newCourse(stepinfo.KindReceive, mailTimeout), 0)
}

// submitRace sends the messages at about the time at which the other branches end.
func submitRace(t *turn) error {
	return t.submitAndMail(newCourse(aRace, shortTimeout), shortTimeout-raceWindow/2)
}

func (t *turn) submitAndMail(c *course, afterWait time.Duration) error {
	j := t.newSteppedJob("", c)
	if err := t.submitUntilWait(j, afterWait); err != nil {
		return err
	}
	t.mail(j)
	return nil
}

// mail sends the job's messages in turn, each twice under one ID. It stops at one that is not acknowledged.
func (t *turn) mail(j *job) {
	for i := range mailCount {
		s := &send{value: fmt.Sprint(j.signalMarker(), " ", i), span: span{t.site.now(), never}}
		t.locked(func() { j.course.mail = append(j.course.mail, s) })

		err := errors.Join(t.sendMail(j, s, t.broker+i), t.sendMail(j, s, t.broker+i+1))
		t.note("the message %q: error %v", s.value, err)
		if err != nil {
			return
		}
		t.locked(func() { s.outcome, s.end = accepted, t.site.now() })
	}
}

func (t *turn) sendMail(j *job, s *send, broker int) error {
	handle, err := t.access.clients[broker%len(t.access.clients)].Job(j.handle)
	if err != nil {
		return err
	}

	id := strings.TrimPrefix(s.value, j.signalMarker()) // it is stored in clear
	_, err = handle.Send(t.ctx, client.JobMessage{Topic: theTopic, Value: encode(s.value), ID: id})
	return err
}

// receiveAll returns the values of the job's next messages, joined by commas. It stops at the first timeout.
func receiveAll(ctx context.Context, count int) (string, error) {
	var values []string
	for i := range count {
		message, err := task.Receive[string](ctx, fmt.Sprint(theWait, "-", i), mailTimeout, theTopic)
		if errors.Is(err, task.ErrSignalTimeout) {
			return strings.Join(append(values, timeIsUp), ","), nil
		}
		if err != nil {
			return "", err
		}
		values = append(values, message.Value)
	}
	return strings.Join(values, ","), nil
}

// race returns its winner, a colon, and all messages that the job gets during and after the race.
func race(ctx context.Context, c *course) (string, error) {
	var first task.Message[string]
	winner, err := task.Race(ctx,
		func(ctx context.Context) (err error) {
			first, err = task.Receive[string](ctx, "racing message", longTimeout, theTopic)
			return err
		},
		func(ctx context.Context) error { return task.Sleep(ctx, "racing sleep", c.duration) },
		func(ctx context.Context) error {
			_, err := task.Step(ctx, "racing step", func(context.Context) (bool, error) {
				testkit.Pause(c.duration-raceWindow, c.duration+raceWindow)
				return true, nil
			})
			return err
		},
	)
	if err != nil {
		return "", err
	}

	if winner != 0 {
		all, err := receiveAll(ctx, mailCount)
		return fmt.Sprint(winner, ":", all), err
	}
	rest, err := receiveAll(ctx, mailCount-1)
	return fmt.Sprint(winner, ":", first.Value, ",", rest), err
}

// undoOf returns the undo of a step, which records its call.
func (w *taskWorker) undoOf(j *job, step string) task.StepOption[string] {
	return task.Undo(func(_ context.Context, value string) error {
		w.locked(func() { j.course.undos = append(j.course.undos, &undo{step: step, value: value, at: w.site.now()}) })
		w.note("%s, undo of %s: %q", j.marker, step, value)
		return nil
	})
}
