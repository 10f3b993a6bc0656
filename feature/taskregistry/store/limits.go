package store

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker/seal"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// All statements of this file need migration.SharedLimits.

// App is a row of waggle.limit_app.
type App struct {
	// ID is the row ID.
	ID int64
	// LimitSecret hides the values of arguments.
	seal.LimitSecret
}

// FindApp returns nil if the app has had no limit.
func FindApp(ctx context.Context, db *pg.DB, tenant uuid.UUID, name string) (*App, error) {
	apps, err := pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[App], sql("find_app"), tenant, name)
	if len(apps) == 0 {
		return nil, err
	}
	return apps[0], nil
}

// ReadOptions returns the stored options of the queues, in no order.
func ReadOptions(ctx context.Context, db *pg.DB, queues []Queue) ([][]byte, error) {
	return pg.Read(ctx, db, pgx.RowTo[[]byte], sql("read_options"), idsOf(queues))
}

// InsertApp stores an app unless it exists, and makes the groups of all its queues share their limits.
func InsertApp(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, name string, queues []Queue, secret seal.LimitSecret,
) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		batch := &pgx.Batch{}
		batch.Queue(sql("lock_queues"), idsOf(queues))
		for _, queue := range queues {
			batch.Queue(sql("raise_generation"), queue.ID)
		}
		batch.Queue(sql("insert_app"), tenant, name, secret.Key, secret.Body)
		return tx.SendBatch(ctx, batch).Close()
	})
}

// ResealApp stores another form of an app's secret.
func ResealApp(ctx context.Context, db *pg.DB, app App) error {
	return db.WriteIdempotent(ctx, func(batch *pgx.Batch) { batch.Queue(sql("reseal_app"), app.ID, app.Key, app.Body) })
}

// OverrideKey names a row of waggle.limit_override.
type OverrideKey struct {
	// App is the app's row ID, and Limit a name from taskinfo.Limits.Named.
	App   int64
	Limit string
	// Hash and Text are the hidden forms of a value. They are 0 and empty for all values.
	Hash uint64
	Text []byte
}

// LockedOverride is one override under its app's lock.
type LockedOverride struct {
	OverrideKey
	// Override is zero unless it Exists.
	taskinfo.Override
	Exists bool
	// Count is the number of the app's overrides.
	Count int

	version int64
}

// LockOverride begins a change. It returns nil if the app has been deleted.
func LockOverride(ctx context.Context, tx pg.Tx, key OverrideKey) (*LockedOverride, error) {
	locked := &LockedOverride{OverrideKey: key}
	batch := &pgx.Batch{}
	batch.Queue(sql("lock_app"), key.App).QueryRow(func(row pgx.Row) error {
		return row.Scan(&locked.version, &locked.Count)
	})
	batch.Queue(sql("read_override"), key.App, key.Limit, int64(key.Hash)).Query(func(rows pgx.Rows) error {
		found, err := pgx.ForEachRow(rows, []any{&locked.Concurrency, &locked.Rate}, func() error { return nil })
		locked.Exists = found.RowsAffected() > 0
		return err
	})

	err := tx.SendBatch(ctx, batch).Close()
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	return locked, err
}

// WriteOverride stores numbers, and holds the value for at least a time unless that is nil. It returns the end of its
// hold, if it has had one.
func WriteOverride(
	ctx context.Context, tx pg.Tx, o *LockedOverride, numbers taskinfo.Override, hold *time.Duration,
) (heldUntil *time.Time, _ error) {
	batch := &pgx.Batch{}
	write := batch.Queue(sql("write_override"), o.App, o.Limit, int64(o.Hash), append([]byte{}, o.Text...),
		o.version+1, numbers.Concurrency, numbers.Rate, hold)
	write.QueryRow(func(row pgx.Row) error { return row.Scan(&heldUntil) })

	added := 1
	if o.Exists {
		added = 0
	}
	batch.Queue(sql("count_override"), o.App, added, o.Hash != 0)

	err := tx.SendBatch(ctx, batch).Close()
	return heldUntil, err
}

// DeleteOverride takes one that exists.
func DeleteOverride(ctx context.Context, tx pg.Tx, o *LockedOverride) error {
	batch := &pgx.Batch{}
	batch.Queue(sql("delete_override"), o.App, o.Limit, int64(o.Hash))
	batch.Queue(sql("count_override"), o.App, -1, false)
	return tx.SendBatch(ctx, batch).Close()
}

// ExpireShared deletes a batch of the refilled rates, of the holds that have ended, and of what deleted apps have left.
func ExpireShared(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, _ error) {
	const batch = 5000
	for _, statement := range []string{"expire_usage", "expire_holds"} {
		swept, hasMore, err := sweep.Run(ctx, fenced, sql(statement), batch)
		rows, more = rows+swept, more || hasMore
		if err != nil {
			return rows, false, err
		}
	}

	var left int64
	err := fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, sql("expire_apps"), taskinfo.Priorities, batch).Scan(&left)
	})
	return rows + left, more || left > 0, err
}
