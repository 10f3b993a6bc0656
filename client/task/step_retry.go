package task

import (
	"encoding/json"
	"time"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/lib/retry"
)

const (
	maxStepRetries = 100
	// retrySuffix ends the name of the pause before a step's next repeat.
	retrySuffix = "#retry"
	// maxRetryMessageBytes keeps the value of a pause within stepinfo.MaxRetryBytes even if JSON escapes every byte.
	maxRetryMessageBytes = 1 << 10

	// maxShortPause is the longest pause that is spent in the run. A longer one is a wait.
	maxShortPause = time.Second
	// Without the task's Backoff, the pause doubles from firstPause to maxDefaultPause, as an app's queues have it.
	firstPause, maxDefaultPause = time.Second, 4 * time.Hour
	maxPause                    = 24 * time.Hour
)

// StepRetries repeats a step that fails up to n times, from 0 to 100, before the handler gets its error. The repeats
// use none of the job's attempts, and each attempt has all of them. They follow the task's [Backoff], and a pause of
// more than a second can suspend the job; see [ErrSuspended].
//
// A panic is not repeated, nor an error of worker.DeadLetter, worker.Snooze or worker.RetryAfter, nor a step whose
// context has ended.
func StepRetries(n int) AnyStepOption { return func(o *stepOptions) { o.retries = n } }

func (u *stepUse) retryName() string { return withSuffix(u.key, retrySuffix) }

// repeat calls the function of a step until it succeeds or has no repeat left. It returns the error for the handler.
func (u *stepUse) repeat(retries int, call func() error) error {
	failures, err := u.resumeRepeats(retries)
	for err == nil {
		failure := call()
		if failure == nil {
			return nil
		}

		failures++
		if failures > retries || !u.mayRepeat(failure) {
			return u.fail(u.newError(failure))
		}
		err = u.pauseAfter(failure, failures)
	}
	return u.failIfGivenUp(err)
}

// resumeRepeats returns how often the step has failed in earlier runs of this attempt, once their pause is over.
func (u *stepUse) resumeRepeats(retries int) (failures int, _ error) {
	stored := u.history.entries[u.retryName()]
	if retries == 0 || stored == nil {
		return 0, nil
	}

	var last stepinfo.Retry
	_ = json.Unmarshal(stored.Value, &last) // what is damaged belongs to no attempt
	switch {
	case last.Attempt != u.run.job.Attempt:
		return 0, nil
	case stored.State != stepinfo.Waiting:
		return last.Count, nil
	}
	return last.Count, u.awaitPause(client.StepRequest{Kind: stepinfo.KindRetry})
}

func (u *stepUse) mayRepeat(failure error) bool {
	outcome := worker.OutcomeOf(failure)
	asksForVerdict := outcome.Status != client.AckFailed || outcome.HasDelay
	return !asksForVerdict && u.caller.Err() == nil && !u.run.isOver() && u.run.interrupted() == nil
}

// pauseAfter stores a failure, and returns nil when the step is to run again.
func (u *stepUse) pauseAfter(failure error, failures int) error {
	r := u.run
	value, _ := json.Marshal(stepinfo.Retry{ // only strings and numbers
		Type: cutText(typeName(failure), maxTypeBytes), Message: cutText(failure.Error(), maxRetryMessageBytes),
		Attempt: r.job.Attempt, Count: failures,
	})
	pause := r.job.definition.pauseAfter(failures)
	request := client.StepRequest{Kind: stepinfo.KindRetry, Value: value, TimeoutMs: new(millis(pause))}
	if pause > maxShortPause || r.inTest() { // only a wait passes in simulated time
		return u.awaitPause(request)
	}

	if _, err := r.store(u.retryName(), request); err != nil {
		return err
	}
	_ = retry.Sleep(u.caller, pause) // restart checks the context
	return u.restart()
}

// awaitPause sends the request, and waits for the end of the stored pause.
func (u *stepUse) awaitPause(request client.StepRequest) error {
	for {
		stored, err := u.run.store(u.retryName(), request)
		if err != nil {
			return err
		}
		if stored.State != stepinfo.Waiting {
			return u.restart()
		}

		if err := u.park(u.retryName()); err != nil {
			return err
		}
		request = client.StepRequest{Kind: stepinfo.KindRetry}
	}
}

// restart returns nil if the step may run again.
func (u *stepUse) restart() error {
	u.run.mu.Lock()
	defer u.run.mu.Unlock()

	u.began = time.Now()
	return u.obstacle()
}

func (d *definition) pauseAfter(failures int) time.Duration {
	if d.rules.Backoff != nil {
		return min(max(d.rules.Backoff(failures), 0), maxPause)
	}

	const maxDoublings = 20
	return min(firstPause<<min(failures-1, maxDoublings), maxDefaultPause)
}
