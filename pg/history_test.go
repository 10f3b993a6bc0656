package pg

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/internal/lineage"
	"waggle/pg/pgtest"
)

// restorable is a database whose history a test can end under open connections.
type restorable struct {
	*DB
	t     *testing.T
	admin *pgx.Conn
}

// newRestorable connects in a query mode of pgx.
func newRestorable(t *testing.T, behindPooler bool, mode string) restorable {
	database := pgtest.New(t)
	admin, err := pgtest.Connect(t.Context(), database.URL)
	require.NoError(t, err)
	t.Cleanup(func() { _ = admin.Close(context.Background()) })

	url := database.URL
	if behindPooler {
		url = pgtest.NewPgBouncer(t, url)
	}
	url += "&default_query_exec_mode=" + mode
	db, err := Open(t.Context(), Config{URL: url, MaxConns: 4, Knows: Knows{System: 1000, Record: 1000}})
	require.NoError(t, err)
	t.Cleanup(db.Close)

	r := restorable{DB: db, t: t, admin: admin}
	require.NoError(t, r.read(t.Context()))
	return r
}

func (r restorable) run(sql string) {
	r.t.Helper()
	_, err := r.admin.Exec(r.t.Context(), sql)
	require.NoError(r.t, err)
}

// restore rewrites the mark, as every restore does.
func (r restorable) restore() { r.run("update waggle.schema_step set name = name") }

// read outlasts a failed fence.
func (r restorable) read(ctx context.Context) error {
	_, err := ReadValue[int](ctx, r.DB, "select $1::int", 1)
	return err
}

const insertWitness = "insert into waggle.witness values ($1)"

func insertIn(ctx context.Context, d *DB, level pgx.TxIsoLevel) error {
	return pgx.BeginTxFunc(ctx, d.Pool(), pgx.TxOptions{IsoLevel: level}, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, insertWitness, 1)
		return err
	})
}

var waysToInsert = map[string]func(context.Context, *DB) error{
	"statement": func(ctx context.Context, d *DB) error {
		_, err := d.Pool().Exec(ctx, insertWitness, 1)
		return err
	},
	"large statement": func(ctx context.Context, d *DB) error {
		_, err := d.Pool().Exec(ctx, "insert into waggle.witness values (length($1::bytea))", make([]byte, 100<<10))
		return err
	},
	"batch": func(ctx context.Context, d *DB) error {
		batch := &pgx.Batch{}
		batch.Queue(insertWitness, 1)
		return d.Pool().SendBatch(ctx, batch).Close()
	},
	"transaction":     func(ctx context.Context, d *DB) error { return insertIn(ctx, d, "") },
	"repeatable read": func(ctx context.Context, d *DB) error { return insertIn(ctx, d, pgx.RepeatableRead) },
	"write": func(ctx context.Context, d *DB) error {
		return d.Write(ctx, func(tx Tx) error {
			_, err := tx.Exec(ctx, insertWitness, 1)
			return err
		})
	},
}

func TestNoStatementRunsInAnotherHistoryThanItsContext(t *testing.T) {
	t.Parallel()
	for mode, behindPooler := range map[string]bool{"cache_statement": false, "simple_protocol": false, "exec": true} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			r := newRestorable(t, behindPooler, mode)
			r.run("revoke all on all sequences in schema waggle from current_user") // skipping IDs takes time
			r.run("create table waggle.witness (n int)")

			for name, insert := range waysToInsert {
				before := OneHistory(t.Context())
				require.NoError(t, insert(before, r.DB), name)
				require.Equal(t, r.History(), HistoryOf(before), name)

				r.restore()
				err := insert(before, r.DB)
				require.True(t, HistoryEnded(err), "%s, on an open connection: %v", name, err)
				require.ErrorIs(t, insert(before, r.DB), ErrHistoryChanged, "%s, on a new connection", name)
				require.Equal(t, HistoryOf(before)+1, r.History(), name)
			}

			rows, err := ReadValue[int](t.Context(), r.DB, "select count(*) from waggle.witness")
			require.NoError(t, err)
			require.Equal(t, len(waysToInsert), rows)
		})
	}
}

func TestARestoreWithoutATransactionIsWaitedFor(t *testing.T) {
	t.Parallel()
	r := newRestorable(t, false, "cache_statement")
	before := r.History()
	r.Pool().Reset()

	r.run("alter table waggle.schema_step rename to dropped")
	require.ErrorIs(t, r.Pool().Ping(t.Context()), lineage.ErrRestoring)

	r.run("alter table waggle.dropped rename to schema_step; alter table waggle.lease drop constraint lease_pkey")
	r.restore()
	require.ErrorIs(t, r.Pool().Ping(t.Context()), lineage.ErrRestoring)
	require.Equal(t, before, r.History())

	r.run("alter table waggle.lease add primary key (id)")
	require.NoError(t, r.read(t.Context()))
	require.Equal(t, before+1, r.History())
}

func TestWhenWorkIsReloaded(t *testing.T) {
	t.Parallel()
	r := newRestorable(t, false, "cache_statement")
	runs := func(ctx context.Context, failure error) (count int) {
		err := r.Reloading(ctx, func(context.Context) error {
			count++
			return failure
		})
		require.ErrorIs(t, err, failure)
		return count
	}

	require.Equal(t, 1+maxReloads, runs(t.Context(), ErrHistoryChanged))
	require.Equal(t, 1, runs(t.Context(), errAlreadyDone))
	require.Equal(t, 1, runs(t.Context(), fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrHistoryChanged)))
	require.Equal(t, 1, runs(InHistory(t.Context(), r.History()), ErrHistoryChanged), "the caller holds row IDs")

	r.restore()
	request := OneHistory(t.Context())
	before := r.History()
	require.NoError(t, r.Reloading(request, func(ctx context.Context) error {
		_, err := r.Pool().Exec(ctx, "select $1::int", 1)
		return err
	}))
	require.Equal(t, before+1, HistoryOf(request))
}

func TestLongLivedWorkStartsAgainInEachHistory(t *testing.T) {
	t.Parallel()
	r := newRestorable(t, false, "cache_statement")
	first := r.History()

	var histories []History
	err := r.EachHistory(t.Context(), func(ctx context.Context) error {
		histories = append(histories, HistoryOf(ctx))
		if len(histories) == 2 {
			return errAlreadyDone
		}

		r.restore()
		require.NoError(t, r.read(t.Context()))
		<-ctx.Done()
		return ctx.Err()
	})
	require.ErrorIs(t, err, errAlreadyDone)
	require.Equal(t, []History{first, first + 1}, histories)
}
