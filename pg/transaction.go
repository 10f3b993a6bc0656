package pg

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/domain/audit"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/pgconnect"
	"waggle/pg/internal/identity"
	"waggle/pg/internal/lineage"
)

// contendedTries bounds how often a transaction is run again after a deadlock or a lock timeout.
const contendedTries = 5

// contendedRetry spaces those attempts. The jitter keeps two conflicting transactions from colliding again.
var contendedRetry = retry.Policy{Initial: 15 * time.Millisecond, Max: 50 * time.Millisecond, Jitter: 0.65}

// write runs one writing transaction behind the fence, again when it lost a fight for a lock. The function must have
// no effects outside the transaction.
func (d *DB) write(ctx context.Context, run func(pgx.Tx) error) error {
	return d.retryWrite(ctx, func() (bool, error) { return d.writeOnce(ctx, run) })
}

// retryWrite repeats a transaction as write promises. once has the results of writeOnce.
func (d *DB) retryWrite(ctx context.Context, once func() (broken bool, err error)) error {
	reconnect, contended := reconnectRetry.Start(), contendedRetry.Start()
	for try, away := 1, 0; ; try++ {
		broken, err := once()
		switch {
		case err == nil:
			return nil
		case floorRaised(err):
			return ErrFloor
		case broken && away <= int(d.pool.Config().MaxConns) && d.outlast(ctx, err, &reconnect): // a write may be what ends its connection
			away++
			try--
			continue
		case try == contendedTries || Classify(err) != Contended:
			return err
		}
		if contended.Wait(ctx) != nil {
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

// writeOnce also tells whether the connection broke before the commit was sent: then nothing was written. When it breaks after that, it
// finds out what became of the commit.
func (d *DB) writeOnce(ctx context.Context, run func(pgx.Tx) error) (broken bool, err error) {
	conn, err := d.await(ctx, d.pool)
	if err != nil {
		return false, err
	}
	defer conn.Release()

	var audited audit.Pending
	defer func() { audited.End(err) }()

	var gate gated
	tx, err := d.beginGated(ctx, conn.Conn(), &gate)
	if err == nil {
		audited, err = audit.Run(ctx, tx, run)
	}
	if err != nil {
		err = gate.settleRollback(ctx, conn, err)
	} else if gate.standbys {
		err = settle(ctx, tx)
	}
	if err != nil {
		rollBackBatch(ctx, conn)
		return conn.Conn().IsClosed(), err
	}

	err = tx.commit(ctx)
	if err == nil || !conn.Conn().IsClosed() {
		return false, err
	}
	gate.on, gate.cause = serverOf(conn.Conn()), err
	conn.Release() // its slot may be the only one
	_, err = d.recover(&Flush{}, gate.doubt)
	return false, err
}

// Querier is a pool, a connection or a transaction.
type Querier interface {
	Query(context.Context, string, ...any) (pgx.Rows, error)
}

// runner is a transaction, however it was begun.
type runner interface {
	Querier
	QueryRow(context.Context, string, ...any) pgx.Row
	Exec(context.Context, string, ...any) (pgconn.CommandTag, error)
}

// readAgain repeats a read whose connection broke, for pushes and pops that would fail with it. The pool may have more such connections.
func readAgain[T any](ctx context.Context, pool interface{ Config() *pgxpool.Config }, read func() (T, error)) (got T, err error) {
	for range pool.Config().MaxConns + 1 {
		if got, err = read(); err == nil || ctx.Err() != nil || !connectionLost(err) {
			break
		}
	}
	return got, err
}

// connectionLost recognises the end of a connection that was there, be it by an administrator, a crash or the network.
func connectionLost(err error) bool {
	var refused *pgconn.PgError
	switch {
	case Unreachable(err), errors.Is(err, ErrHistoryChanged):
		return false
	case errors.As(err, &refused):
		return refused.Code == "57P01" || refused.Code == "57P02" || refused.Code[:2] == "08" // the last one is a pooler's
	default:
		return true
	}
}

// Unreachable tells that an error means: no connection could be made, so nothing was sent.
func Unreachable(err error) bool {
	var unreachable *pgconn.ConnectError
	return errors.As(err, &unreachable) || errors.Is(err, errUnprepared) || errors.Is(err, pgconnect.ErrConfig) ||
		errors.Is(err, lineage.ErrRestoring) || errors.Is(err, identity.ErrOtherCluster)
}

// errUnprepared says that a new connection ended before it could be used, as happens with each one to a pooler whose server is away.
var errUnprepared = errors.New("connection closed during setup")

// collect reads every row of a query in one place.
func collect[T any](
	ctx context.Context, db Querier, name statementName, scan func(pgx.CollectableRow) (T, error), args ...any,
) ([]T, error) {
	if p, ok := db.(patient); ok {
		return readAgain(ctx, p.pool, func() ([]T, error) { return collectOnce(ctx, p, name, scan, args...) })
	}
	return collectOnce(ctx, db, name, scan, args...)
}

func collectOnce[T any](
	ctx context.Context, db Querier, name statementName, scan func(pgx.CollectableRow) (T, error), args ...any,
) ([]T, error) {
	out, err := queryAll(ctx, db, scan, statement(name), args)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return out, nil
}

// forEach is ForEach for a statement of this package.
func forEach(ctx context.Context, db Querier, name statementName, args, columns []any, visit func() error) error {
	return ForEach(ctx, db, statement(name), args, columns, visit)
}

// first returns the first row, or nil if there is none.
func first[T any](
	ctx context.Context, db Querier, name statementName, scan func(pgx.CollectableRow) (T, error), args ...any,
) (*T, error) {
	rows, err := collect(ctx, db, name, scan, args...)
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	return &rows[0], nil
}
