package pop

import (
	"errors"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/pg"
)

// MaxAttempts bounds how often a request starts again because its queue or group has changed.
const MaxAttempts = 50

// action is what a pop does after an attempt.
type action uint8

const (
	// respond returns the attempt's messages or error.
	respond action = iota
	// respondEmpty replaces its error by an empty response.
	respondEmpty
	// retryCounted starts again, at most MaxAttempts times.
	retryCounted
	// retryUncounted starts again after progress, or after a wait that something else bounds.
	retryUncounted
	// awaitDatabase is retryUncounted after Timing.OutageRetry.
	awaitDatabase
)

// attempt has the facts that decide a pop's next action.
type attempt struct {
	request *contract.PopRequest
	err     error
	isEmpty bool
	// elapsed is the age of the pop, and outage the time since it first found the database unavailable.
	elapsed, outage time.Duration

	isPaused, isDraining bool
	// isDatabaseSilent says that the broker has not heard from the database for long. waitsOutOutages says that it
	// lets requests wait for a new connection.
	isDatabaseSilent, waitsOutOutages bool
}

// next is the retry policy of pops.
func (a attempt) next(timing *Timing) action {
	req, err := a.request, a.err
	_, hasStalled := errors.AsType[*stalledError](err)

	switch {
	case err == nil && a.isEmpty && req.Wait && a.isPaused:
		return retryCounted // the next attempt waits for the end of the pause
	case err == nil:
		return respond

	case (hasStalled || errors.Is(err, errOnlySkipped)) && a.mayKeepScanning(timing):
		return retryUncounted
	case errors.Is(err, errOnlySkipped):
		return respondEmpty
	case errors.Is(err, dispatch.ErrQueueAppeared), errors.Is(err, dispatch.ErrReplayDue),
		errors.Is(err, errOnlyPoison), errors.Is(err, errOverRate):
		return retryUncounted

	case errors.Is(err, contract.ErrQueueChanged):
		return respond // the caller reads the queue, and asks again
	case errors.Is(err, contract.ErrGone) && req.Discovery && req.Wait:
		return retryUncounted // any number of the namespace's queues may be deleted during the wait
	case errors.Is(err, contract.ErrGone), errors.Is(err, contract.ErrRetry), pg.HistoryEnded(err):
		return retryCounted

	case errors.Is(err, contract.ErrRegistering):
		return a.afterSlowRegistration(timing)
	case a.mayAwaitDatabase(timing):
		return awaitDatabase
	}
	return respond
}

// mayKeepScanning reports whether a pop that has met only undeliverable records should claim again.
func (a attempt) mayKeepScanning(timing *Timing) bool {
	return a.elapsed < timing.Scan || a.request.Wait && a.elapsed < a.request.Timeout && !a.isDraining
}

// afterSlowRegistration retries for as long as another wait for the registration would end in time.
func (a attempt) afterSlowRegistration(timing *Timing) action {
	req := a.request
	switch {
	case req.Wait && req.Timeout-a.elapsed > timing.Database && !a.isDraining:
		return retryUncounted
	case req.Wait:
		return respondEmpty // its client asks again
	case req.Discovery && a.elapsed < timing.Database-2*timing.DiscoveryRegister:
		return retryUncounted
	}
	return respond
}

func (a attempt) mayAwaitDatabase(timing *Timing) bool {
	if !contract.IsUnavailable(a.err) || errors.Is(a.err, pg.ErrFloor) || a.outage > timing.Database {
		return false
	}
	if a.request.Wait {
		return !a.isDatabaseSilent && a.elapsed <= a.request.Timeout+timing.Grace
	}
	return pg.Unreachable(a.err) && a.waitsOutOutages && a.elapsed <= timing.Database
}
