package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"waggle/fault"
	"waggle/internal/domain/discoverywire"
)

const (
	// maxSends bounds how often a write is sent although each attempt is lost.
	maxSends = 4
	// outcomeTimeout bounds one attempt to ask for an outcome.
	outcomeTimeout = 5 * time.Second
	// outcomeValidFor is half the time for which brokers keep responses. Later, a missing one proves nothing.
	outcomeValidFor = 5 * time.Minute
)

// doWithOutcome makes a call that must take effect at most once. After an attempt that may have been applied, it asks
// for the outcome: that is either the lost response, or the promise that the attempt will never be applied.
func (c *Client) doWithOutcome(ctx context.Context, k call) (*answer, error) {
	for sends := 1; ; sends++ {
		sent := time.Now()
		got, err := c.failOver(ctx, k)
		lost := lostAttempt(got, err)
		if lost == nil {
			return got, err
		}

		question := call{
			method: http.MethodPost, path: discoverywire.OutcomePath, key: k.key, requestID: k.requestID,
			timeout: min(c.config.Timeout, outcomeTimeout),
		}
		outcome, askErr := c.failOver(ctx, question)
		switch {
		case askErr == nil && outcome.outcome == discoverywire.Applied:
			outcome.again = false
			return outcome, nil
		case askErr != nil || outcome.outcome != discoverywire.NotApplied || !isRecent(sent):
			return got, err
		case sends == maxSends:
			return nil, &UnreachableError{Tried: []Attempt{*lost}}
		}
		k.requestID = rand.Text()
	}
}

// lostAttempt describes an attempt whose outcome is unknown, without that doubt. It returns nil for any other.
func lostAttempt(got *answer, err error) *Attempt {
	if err == nil {
		if !reportsUnknownOutcome(got.body) {
			return nil
		}
		return &Attempt{URL: got.from.Shown, Err: errNotCommitted}
	}

	lost, ok := errors.AsType[*LostAnswerError](err)
	if !ok {
		return nil
	}
	if errors.Is(lost.Err, ErrOutcomeUnknown) {
		return &Attempt{URL: lost.URL, Err: errNotCommitted}
	}
	return &Attempt{URL: lost.URL, Err: shorten(lost.Err)}
}

var errNotCommitted = errors.New("the broker lost its database connection; nothing was applied")

// reportsUnknownOutcome reports whether a broker does not know if its transaction has committed.
func reportsUnknownOutcome(body []byte) bool {
	if !bytes.Contains(body, []byte(fault.OutcomeUnknown)) {
		return false // spares nearly all responses a second decoding
	}

	var rollback RollbackError
	return json.Unmarshal(body, &rollback) == nil && rollback.Cause == fault.OutcomeUnknown
}

// isRecent asks both clocks: the monotonic one stops while a machine is suspended, and the other can be set back.
func isRecent(sent time.Time) bool {
	return time.Since(sent) < outcomeValidFor && time.Since(sent.Round(0)) < outcomeValidFor
}
