// Package inbox processes the rows of an inbox table. A handler's writes commit together with the completion of its row, so they take
// effect exactly once. The statements in the sql directory are the whole protocol, and other languages can use them as they are.
package inbox

import (
	"cmp"
	"context"
	"database/sql"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/client/internal/jsonerr"
	queueworker "waggle/client/worker"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/usertable"
)

//go:embed sql
var files embed.FS

var statements = sqlfs.MustLoad(files)

// handBackTimeout bounds the return of a row whose handler a stop has cancelled.
const handBackTimeout = 3 * time.Second

// ErrPermanent, wrapped in a handler's error, makes the row dead without retries.
var ErrPermanent = errors.New("permanent failure")

// Config configures a worker. Only Source is required.
type Config struct {
	// Source is the name of the connector that fills the table. Table and ColumnMapping are as in the connectors file.
	Source, Table string
	ColumnMapping map[string]string
	// Concurrency defaults to 1. Each handler needs two connections. MaxAttempts defaults to 10.
	Concurrency, MaxAttempts int
	// Lease defaults to 30 s and is renewed. PollInterval defaults to 250 ms. RetryDelay defaults to 1 s, and doubles up to 5 min.
	Lease, PollInterval, RetryDelay time.Duration
	Logger                          *slog.Logger
}

// Message is a claimed row.
type Message[T any] struct {
	ID, IdempotencyKey, AggregateID, EventType string
	Headers                                    map[string]string
	Value                                      T
	// Attempt is the number of earlier failures.
	Attempt int
	// CorrelationID is the message's X-Correlation-Id header, or a value that the broker has generated. It is empty
	// for a row without one.
	CorrelationID string

	token, payload, headers string
}

type worker[T any] struct {
	Config
	db     *sql.DB
	table  *usertable.Table
	handle func(context.Context, *sql.Tx, Message[T]) error
	// columns are read at the start, and again with each inspection of the table.
	columns atomic.Pointer[optionalColumns]
}

// Run processes rows, in order per aggregate, until the context ends. Running handlers then get one Lease to finish. If a claim is lost,
// the handler's context is cancelled and its transaction rolled back. Run fails only if the table cannot be used at the start.
// Later problems, such as row-level security that hides rows, are logged.
//
// A handler can return RetryAfter, Snooze or DeadLetter of package worker. A snooze or a stop uses no attempt.
func Run[T any](ctx context.Context, db *sql.DB, config Config, handle func(context.Context, *sql.Tx, Message[T]) error) (err error) {
	w := worker[T]{Config: config, db: db, handle: handle}
	if w.table, err = usertable.New(usertable.Inbox, config.Table, config.ColumnMapping); err != nil || config.Source == "" {
		return cmp.Or(err, fmt.Errorf("%w: inbox.Config needs a Source", client.ErrInvalid))
	}
	w.Lease, w.Logger = cmp.Or(w.Lease, 30*time.Second), cmp.Or(w.Logger, slog.Default())
	w.PollInterval = cmp.Or(w.PollInterval, 250*time.Millisecond)
	if err := w.checkAtStart(ctx); err != nil {
		return err
	}

	var running sync.WaitGroup
	running.Go(func() { w.watch(ctx) })
	for range max(w.Concurrency, 1) {
		running.Go(func() { w.poll(ctx) })
	}
	running.Wait()
	return nil
}

func (w *worker[T]) sql(name string) string { return w.table.SQL(w.columns.Load().statement(name)) }

func (w *worker[T]) poll(stop context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(stop))
	defer cancel()
	context.AfterFunc(stop, func() { time.AfterFunc(w.Lease, cancel) })
	for stop.Err() == nil {
		var m Message[T]
		err := w.claim(ctx, stop, &m)
		if err != nil && stop.Err() != nil {
			return
		}
		if err == nil {
			failure := withConn(ctx, w.db, func(conn *sql.Conn) error { return w.process(ctx, conn, &m) })
			err = w.settle(ctx, &m, failure)
		}
		if err != nil && err != sql.ErrNoRows {
			w.Logger.WarnContext(ctx, "inbox row not processed", "source", w.Source, "id", m.ID, "error", err)
		}
		if err != nil {
			_ = retry.Sleep(stop, w.PollInterval)
		}
	}
}

// claim gives up as soon as stop ends, unless it is committing. It uses a transaction, so that a database that runs the
// statement after that holds no row for a worker that has gone.
func (w *worker[T]) claim(work, stop context.Context, m *Message[T]) error {
	ctx, cancel := context.WithCancel(work)
	defer cancel()
	keep := context.AfterFunc(stop, cancel)
	defer keep()

	return withConn(ctx, w.db, func(conn *sql.Conn) error {
		tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback() }() // fails only if the transaction has ended

		err = m.scan(tx.QueryRowContext(ctx, w.sql("claim"), w.Source, w.Lease.Milliseconds()))
		if err != nil {
			return err
		}
		if !keep() {
			return stop.Err()
		}
		return tx.Commit()
	})
}

func (m *Message[T]) scan(row *sql.Row) error {
	return row.Scan(
		&m.ID,
		&m.token,
		&m.IdempotencyKey,
		&m.AggregateID,
		&m.EventType,
		&m.payload,
		&m.headers,
		&m.Attempt,
		&m.CorrelationID,
	)
}

func fenced(result sql.Result, err error) error {
	if err != nil {
		return err
	}
	if rows, err := result.RowsAffected(); rows == 0 {
		return cmp.Or(err, client.ErrLeaseLost)
	}
	return nil
}

func (w *worker[T]) process(ctx context.Context, conn *sql.Conn, m *Message[T]) (err error) {
	if m.Attempt >= cmp.Or(w.MaxAttempts, 10) {
		return errors.New("the claim expired on the last attempt")
	}
	payloadErr := jsonerr.Decoding(json.Unmarshal([]byte(m.payload), &m.Value))
	headersErr := jsonerr.Decoding(json.Unmarshal([]byte(m.headers), &m.Headers))
	if err := errors.Join(payloadErr, headersErr); err != nil {
		return errors.Join(ErrPermanent, err)
	}
	tx, err := conn.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted}) // renewals change the row meanwhile
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if err := w.call(ctx, tx, m); err != nil {
		return err
	}
	if err := fenced(tx.ExecContext(ctx, w.sql("complete"), m.ID, m.token)); err != nil {
		return err
	}
	return tx.Commit()
}

// call runs the handler and renews the claim meanwhile.
func (w *worker[T]) call(ctx context.Context, tx *sql.Tx, m *Message[T]) (err error) {
	ctx, end := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for retry.Sleep(ctx, w.Lease/3) == nil {
			if fenced(w.db.ExecContext(ctx, w.sql("renew"), m.ID, m.token, w.Lease.Milliseconds())) == client.ErrLeaseLost {
				end(client.ErrLeaseLost)
			}
		}
	})
	defer func() {
		if failure := recover(); failure != nil {
			err = fmt.Errorf("panic: %v", failure)
		}
		end(nil)
		renewing.Wait()
	}()
	return w.handle(ctx, tx, *m)
}

func (w *worker[T]) settle(ctx context.Context, m *Message[T], failure error) error {
	if failure == nil {
		return nil
	}
	if ctx.Err() != nil { // the worker has stopped, and the row is not at fault
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handBackTimeout)
		defer cancel()
		return w.postpone(ctx, m, 0)
	}

	outcome := queueworker.OutcomeOf(failure)
	if outcome.Status == client.Retry {
		return w.postpone(ctx, m, max(outcome.Delay, w.PollInterval))
	}

	w.Logger.WarnContext(ctx, "inbox handler failed", "source", w.Source, "id", m.ID, "error", failure)
	text := strings.ToValidUTF8(strings.ReplaceAll(fmt.Sprintf("%.2000v", failure), "\x00", ""), "")
	permanent := errors.Is(failure, ErrPermanent) || outcome.Status == client.DeadLetter
	if permanent || m.Attempt+1 >= cmp.Or(w.MaxAttempts, 10) {
		return fenced(w.db.ExecContext(ctx, w.sql("dead"), m.ID, m.token, text))
	}
	delay := min(cmp.Or(w.RetryDelay, time.Second)<<min(max(m.Attempt, 0), 16), 5*time.Minute)
	if outcome.HasDelay {
		delay = outcome.Delay
	}
	return fenced(w.db.ExecContext(ctx, w.sql("retry"), m.ID, m.token, text, delay.Milliseconds()))
}

// postpone returns a row without using an attempt.
func (w *worker[T]) postpone(ctx context.Context, m *Message[T], delay time.Duration) error {
	statement := strings.Replace(w.columns.Load().statement("retry"), `"attempt" + 1`, `"attempt"`, 1)
	return fenced(w.db.ExecContext(ctx, w.table.SQL(statement), m.ID, m.token, nil, delay.Milliseconds()))
}
