// Package submission lets a form take effect once, however often a browser sends it and to whichever brokers.
//
// The first request claims the form's ID. It then either finishes, which records an outcome for later requests, or
// fails and releases the claim, so that the next request runs. The others wait meanwhile. If a broker dies while it
// holds a claim, the outcome stays unknown, and the form never runs again.
//
// Claims are rows of the key-value table under a reserved tenant, so the leader deletes them when they expire.
package submission

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature/submission/store"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// lifetime is how long a repeated submission is recognized.
const lifetime = 24 * time.Hour

var outcomePoll = retry.Policy{Initial: 20 * time.Millisecond, Max: 500 * time.Millisecond}

// ErrUnfinished means that an earlier request still held the claim when the context ended.
var ErrUnfinished = errors.New("an earlier submission has not finished")

// Log records the submitted forms of a cluster.
type Log struct{ db *pg.DB }

// NewLog returns the log in a database.
func NewLog(db *pg.DB) *Log { return &Log{db: db} }

// Claim returns an empty outcome if the caller now holds the claim, and must call Finish or Release. Otherwise it waits
// for the outcome of the request that does. Its errors include ErrUnfinished.
func (l *Log) Claim(ctx context.Context, id string) (outcome string, err error) {
	delays := outcomePoll.Start()
	for waited := false; ; waited = true {
		claimed, outcome, err := store.Claim(ctx, l.db, id, lifetime)
		if err != nil && waited && ctx.Err() != nil {
			return "", ErrUnfinished
		}
		if err != nil {
			return "", fmt.Errorf("claim form: %w", err)
		}
		if claimed || outcome != "" {
			return outcome, nil
		}

		if delays.Wait(ctx) != nil {
			return "", ErrUnfinished
		}
	}
}

// Finish records the outcome of a claim. It must not be empty, and is stored unencrypted.
func (l *Log) Finish(ctx context.Context, id, outcome string) error {
	return store.Finish(ctx, l.db, id, outcome)
}

// Release lets the next request with the ID run.
func (l *Log) Release(ctx context.Context, id string) error { return store.Release(ctx, l.db, id) }
