package inbox

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"time"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/usertable/inspect"
)

const (
	// pollsPerCheck is the time between two inspections of the table, in poll intervals.
	pollsPerCheck = 40
	checkTimeout  = 10 * time.Second
	// repeatWarning is how often an unchanged problem is logged.
	repeatWarning = time.Minute

	readOnlyState = "25006"
)

// checkAtStart fails if the worker could never claim a row. A policy that hides only some rows may be intended.
func (w *worker[T]) checkAtStart(ctx context.Context) error {
	if err := w.readColumns(ctx); err != nil {
		return err
	}

	err := withConn(ctx, w.db, func(conn *sql.Conn) error {
		_, err := conn.ExecContext(ctx, w.sql("claim"), nil, 0)
		return err
	})
	if err != nil {
		return fmt.Errorf("use table %s (`waggle inbox ddl` prints its definition): %w", w.table.Name, err)
	}

	if problem := w.inspect(ctx); problem != nil && problem.HidesAllRows {
		return problem
	}
	return nil
}

// watch logs what keeps rows from the worker without failing its claims.
func (w *worker[T]) watch(ctx context.Context) {
	var last string
	var logged time.Time
	for {
		problem := w.inspect(ctx)
		if problem != nil && (problem.Text != last || time.Since(logged) > repeatWarning) {
			w.Logger.WarnContext(ctx, "inbox rows may not be processed", "source", w.Source, "error", problem)
			last, logged = problem.Text, time.Now()
		}

		if retry.Sleep(ctx, pollsPerCheck*w.PollInterval) != nil {
			return
		}
	}
}

// inspect ignores a failure of the database, which the claims report.
func (w *worker[T]) inspect(ctx context.Context) *inspect.Problem {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	_ = w.readColumns(ctx) // the last result stays in use
	err := inspect.Access(ctx, w.queryText, w.table.Name, inspect.Select, inspect.Update)
	problem, _ := errors.AsType[*inspect.Problem](err)
	return problem
}

func (w *worker[T]) queryText(ctx context.Context, statement string, args ...any) (string, error) {
	var text string
	err := w.db.QueryRowContext(ctx, statement, args...).Scan(&text)
	return text, err
}

// stateError is implemented by the errors of pgx and lib/pq.
type stateError interface {
	error
	SQLState() string
}

// withConn removes the connection from the pool if it turns out to be read-only. A session keeps the defaults and the
// server that it started with, so only a new one finds that writes are allowed again.
func withConn(ctx context.Context, db *sql.DB, use func(*sql.Conn) error) error {
	conn, err := db.Conn(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // fails only if the connection has been discarded

	err = use(conn)
	if refused, ok := errors.AsType[stateError](err); ok && refused.SQLState() == readOnlyState {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn }) // returns the same error
	}
	return err
}
