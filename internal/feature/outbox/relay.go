// Package outbox relays the rows of outbox tables to queues.
//
// The leader reads due rows in sequence order (scan.go). For waggle.outbox it appends and deletes them in one transaction. For an
// application's table it claims, appends and then finishes them, and the row ID deduplicates a repeat (move.go). Both are safe with two leaders.
package outbox

import (
	"context"
	"regexp"
	"sync"
	"time"

	"waggle/internal/feature"
	"waggle/internal/feature/connector"
	"waggle/internal/feature/outbox/store"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// Step is the migration that creates waggle.outbox.
	Step = 14

	idlePoll, busyPoll = 250 * time.Millisecond, 10 * time.Millisecond
	// busyFor is how long fast polling continues after a row.
	busyFor = time.Second
	// largeBatch is followed by the next poll at once.
	largeBatch = 500
)

// Relay drains one table.
type Relay struct {
	Name   string
	Table  store.Table
	Env    feature.Env
	Config connector.Outbox
	// Report is told of every poll.
	Report func(relayed int, err error)
	// ListenURL, if set, is where notifications are awaited once the table has had a row.
	ListenURL func() string
}

// run is the state of one leadership term.
type run struct {
	*Relay
	scan
	patterns []*regexp.Regexp
	idType   string
}

// Run relays until the context ends.
func (r *Relay) Run(ctx context.Context) {
	state, loop := &run{Relay: r, patterns: compile(r.Config.Routes)}, feature.NewLoop("outbox", time.Second, r.Env.Logger)
	var listening sync.WaitGroup
	defer listening.Wait()
	var lastRow time.Time
	loop.Run(ctx, func(limited context.Context) (time.Duration, error) {
		n, err := state.step(limited)
		if ctx.Err() == nil {
			r.Report(n, err)
		}
		if n > 0 && lastRow.IsZero() && r.ListenURL != nil {
			listening.Go(func() { r.listen(ctx, loop.Wake) })
		}
		if n > 0 {
			lastRow = time.Now()
		}
		switch {
		case err != nil:
			state.scan, state.idType = scan{}, ""
			return time.Second, nil
		case n >= largeBatch:
			return 0, nil
		case time.Since(lastRow) < busyFor:
			return busyPoll, nil
		}
		return idlePoll, nil
	})
}

func (r *run) step(ctx context.Context) (relayed int, err error) {
	if r.Table.Own == nil && !r.Env.DB.HasStep(Step) {
		return 0, nil
	}
	if r.Table.Own != nil && r.idType == "" {
		if err := r.Env.DB.RequireStep(ctx, Step); err != nil {
			return 0, err
		}
		if r.idType, err = r.Table.Own.Check(ctx); err != nil {
			return 0, err
		}
	}
	rows, err := r.next(ctx, r.Table)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	if r.Table.Own == nil {
		return r.moveBuiltIn(ctx, rows)
	}
	return r.moveOwn(ctx, rows)
}

// listen ignores errors, because notifications only cut latency.
func (r *Relay) listen(ctx context.Context, wake func()) {
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, 5*time.Second) {
		conn, err := pg.Connect(ctx, r.ListenURL(), "waggle outbox")
		if err != nil {
			continue
		}
		for _, err = conn.Exec(ctx, "listen waggle_outbox"); err == nil; _, err = conn.WaitForNotification(ctx) {
			wake()
		}
		_ = conn.Close(ctx)
	}
}
