package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/outbox/store"
	"waggle/internal/lib/retry"
	"waggle/internal/lib/topicpattern"
	"waggle/internal/storage/usertable/inspect"
	tables "waggle/internal/storage/usertable/store"
	"waggle/pg"
)

const (
	idlePoll, busyPoll = 250 * time.Millisecond, 10 * time.Millisecond
	// busyFor is how long fast polling continues after a row.
	busyFor = time.Second
	// largeBatch is followed by the next poll at once.
	largeBatch = 500
	// checkEvery is the time between two inspections of the table's definition and settings.
	checkEvery = 10 * time.Second
)

// Relay drains one table.
type Relay struct {
	Name   string
	Table  store.Table
	Env    feature.Env
	Config connector.Outbox
	// Report is told of every poll. Its error may also be a problem with the table that did not stop the poll.
	Report func(relayed int, err error)
	// ListenURL, if set, is where notifications are awaited once the table has had a row.
	ListenURL func() string

	// replaying is set while Replay runs.
	replaying atomic.Bool
}

// run is the state of one leadership term.
type run struct {
	*Relay
	scan
	transforms
	patterns []*topicpattern.Set
	// layout is that of an application's table.
	layout *tables.Layout
	// problem is the result of the last inspection.
	problem error
	checked time.Time
	// advised is set once the log has named a missing index.
	advised bool
}

// Run relays until the context ends.
func (r *Relay) Run(ctx context.Context) {
	state := &run{Relay: r, patterns: compile(r.Config.Routes)}
	loop := feature.NewLoop("outbox", time.Second, r.Env.Logger)
	var listening sync.WaitGroup
	defer listening.Wait()
	var lastRow time.Time
	loop.Run(ctx, func(limited context.Context) (time.Duration, error) {
		n, err := state.step(limited)
		if ctx.Err() == nil {
			r.Report(n, state.status(err))
		}
		if n > 0 && lastRow.IsZero() && r.ListenURL != nil {
			listening.Go(func() { r.listen(ctx, loop.Wake) })
		}
		if n > 0 {
			lastRow = time.Now()
		}
		switch {
		case err != nil:
			state.scan, state.checked = scan{}, time.Time{}
			return time.Second, nil
		case n >= largeBatch, state.skipsMore:
			return 0, nil
		case time.Since(lastRow) < busyFor:
			return busyPoll, nil
		}
		return idlePoll, nil
	})
}

// step polls once.
func (r *run) step(ctx context.Context) (relayed int, err error) {
	r.skipsMore = false

	r.check(ctx)
	if r.Table.Own != nil {
		r.layout, err = r.Table.Own.Layout(ctx)
		if err != nil {
			return 0, err
		}
	}

	rows, err := r.next(ctx, r.Table)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	relayed, err = r.moveBatch(ctx, rows)
	if err != nil || !rows[len(rows)-1].FillsBatch {
		return relayed, err
	}

	passed, err := r.passBulky(ctx, rows)
	return relayed + passed, err
}

func (r *run) moveBatch(ctx context.Context, rows []*store.Row) (int, error) {
	if r.Table.Own == nil {
		return r.moveBuiltIn(ctx, rows)
	}

	rows, err := r.transformRows(ctx, rows)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	defer r.forgetResults(rows)
	return r.moveOwn(ctx, rows)
}

// check inspects the table again if that is due. A problem does not stop the relay: the rows that it can still move
// would gain nothing from waiting.
func (r *run) check(ctx context.Context) {
	if time.Since(r.checked) < checkEvery {
		return
	}

	r.checked = time.Now()
	r.problem = r.Table.Check(ctx, r.Config.After == "delete" || r.Config.RetentionDays > 0)
	r.adviseIndex(ctx)
}

// adviseIndex names an optional index that an application's table lacks, once per term.
func (r *run) adviseIndex(ctx context.Context) {
	if r.Table.Own == nil || r.advised {
		return
	}
	statement, err := r.Table.Own.MissingClaimIndex(ctx)
	if err != nil || statement == "" { // the poll reports the error
		return
	}

	r.advised = true
	r.Env.Logger.Info("the outbox table lacks an optional index; create it if many rows are scheduled for later",
		zap.String("outbox", r.Name), zap.String("sql", statement))
}

// status returns the error to report after a poll that ended with err.
func (r *run) status(err error) error {
	if err == nil {
		return cmp.Or(r.problem, r.refusal)
	}
	if hasRemedy(r.problem) && !hasRemedy(err) {
		return fmt.Errorf("%w: %w", err, r.problem)
	}
	return err
}

func hasRemedy(err error) bool {
	return errors.As(err, new(*inspect.Problem)) || errors.As(err, new(*tables.MismatchError))
}

// column returns a column of an application's table by its default name.
func (r *run) column(name string) tables.Column { return r.layout.Columns[r.Table.Own.Column(name)] }

// listen ignores errors, because notifications only cut latency.
func (r *Relay) listen(ctx context.Context, wake func()) {
	for ; ctx.Err() == nil; _ = retry.Sleep(ctx, 5*time.Second) {
		conn, err := pg.Connect(ctx, r.ListenURL(), "waggle outbox")
		if err != nil {
			continue
		}
		listen := "listen " + r.Table.DB.Schema().OutboxChannel()
		for _, err = conn.Exec(ctx, listen); err == nil; _, err = conn.WaitForNotification(ctx) {
			wake()
		}
		_ = conn.Close(ctx)
	}
}
