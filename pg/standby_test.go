package pg

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

var errAlreadyDone = errors.New("already done")

// replicated is a database on a primary with a synchronous standby. Its address can be moved to the standby.
type replicated struct {
	*DB
	primary *pgtest.Server
	standby *pgtest.Standby
	address *pgtest.Proxy
	admin   *pgx.Conn
}

func newReplicated(t *testing.T, behindPooler bool) *replicated {
	r := &replicated{primary: pgtest.NewServer(t, nil)}
	r.standby = pgtest.NewStandby(t, r.primary)
	r.standby.Synchronous()
	r.address = pgtest.NewProxy(t, pgtest.New(t, pgtest.On(r.primary)).URL)
	t.Cleanup(r.standby.Resume)

	url := r.address.URL()
	if behindPooler {
		// PgBouncer before 1.21 cannot pool named statements.
		url = pgtest.NewPgBouncer(t, url) + "&default_query_exec_mode=exec"
	}

	var err error
	r.DB, err = Open(t.Context(), Config{URL: url, MaxConns: 4, Knows: Knows{System: 1000, Record: 1000}})
	require.NoError(t, err)
	t.Cleanup(r.Close)

	r.admin, err = pgtest.Connect(t.Context(), r.primary.SuperURL())
	require.NoError(t, err)
	t.Cleanup(func() { _ = r.admin.Close(context.Background()) })
	return r
}

func (r *replicated) failOver(t *testing.T) {
	r.primary.Kill()
	r.address.Cut()
	r.standby.Promote()
	r.address.Redirect(t, r.standby.SuperURL())
}

func inBackground(run func() error) chan error {
	result := make(chan error, 1)
	go func() { result <- run() }()
	return result
}

// awaitWaiter returns a session other than the given one that waits for the standby. It fails if a result comes first.
func (r *replicated) awaitWaiter(t *testing.T, result chan error, otherThan int) (pid int) {
	t.Helper()
	const waiter = "select coalesce(max(pid), 0) from pg_stat_activity where wait_event = 'SyncRep' and pid <> $1"
	for pid == 0 {
		select {
		case err := <-result:
			require.FailNow(t, "returned without the standby", "result: %v", err)
		case <-time.After(5 * time.Millisecond):
		}
		require.NoError(t, r.admin.QueryRow(t.Context(), waiter, otherThan).Scan(&pid))
	}
	return pid
}

func TestWhatWritesNothingWaitsForTheStandby(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	r := newReplicated(t, false)
	ctx := t.Context()
	write := func(reason error) func() error {
		return func() error { return r.Write(ctx, func(Tx) error { return reason }) }
	}
	writeBatch := func(keep bool) func() error {
		return func() error { return r.WriteBatch(ctx, func(*pgx.Batch) {}, func() bool { return keep }) }
	}
	bundle := func(reason error) func() error {
		return func() error { return r.Bundle(ctx, &Bundle{Decide: func(*BundleTx) error { return reason }}) }
	}
	read := func() error {
		_, err := ReadSettled(ctx, r.DB, pgx.RowTo[int], "select 1")
		return err
	}
	_, settle := r.SettleAfter(ctx)

	for name, c := range map[string]struct {
		run  func() error
		want error
	}{
		"committed write":    {write(nil), nil},
		"rolled-back write":  {write(errAlreadyDone), errAlreadyDone},
		"committed batch":    {writeBatch(true), nil},
		"rolled-back batch":  {writeBatch(false), nil},
		"committed bundle":   {bundle(nil), nil},
		"rolled-back bundle": {bundle(errAlreadyDone), errAlreadyDone},
		"settled read":       {read, nil},
		"settle after reads": {settle, nil},
	} {
		t.Run(name, func(t *testing.T) {
			r.standby.Lag()
			defer r.standby.Resume()
			result := inBackground(c.run)
			pid := r.awaitWaiter(t, result, 0)

			// PostgreSQL reports success for a cancelled wait.
			_, err := r.admin.Exec(ctx, "select pg_cancel_backend($1)", pid)
			require.NoError(t, err)
			if name == "rolled-back bundle" { // its caller retries
				require.Equal(t, Contended, Classify(<-result))
				return
			}
			r.awaitWaiter(t, result, pid)

			r.standby.Resume()
			require.ErrorIs(t, <-result, c.want)
		})
	}

	t.Run("a relaxed bundle rolls back without the standby", func(t *testing.T) {
		r.standby.Lag()
		defer r.standby.Resume()
		err := r.Bundle(ctx, &Bundle{Relaxed: true, Decide: func(*BundleTx) error { return errAlreadyDone }})
		require.ErrorIs(t, err, errAlreadyDone)
	})
}

func TestAPromotedStandbyConfirmsNothingOfTheOldPrimary(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	r := newReplicated(t, false)
	read := func(ctx context.Context) {
		_, err := ReadValue[int](ctx, r.DB, "select 1")
		require.NoError(t, err)
	}
	before, settleBefore := r.SettleAfter(t.Context())
	across, settleAcross := r.SettleAfter(t.Context())
	after, settleAfter := r.SettleAfter(t.Context())
	read(before)
	read(across)

	r.standby.Lag()
	rolledBack := inBackground(func() error {
		return r.Bundle(t.Context(), &Bundle{Decide: func(*BundleTx) error { return errAlreadyDone }})
	})
	r.awaitWaiter(t, rolledBack, 0)
	r.failOver(t)

	err := <-rolledBack
	require.Error(t, err)
	require.NotErrorIs(t, err, errAlreadyDone)

	read(after)
	_, err = ReadValue[int](across, r.DB, "select 1")
	require.ErrorIs(t, err, ErrHistoryChanged)
	require.ErrorIs(t, settleBefore(), ErrUnknownOutcome)
	require.ErrorIs(t, settleAcross(), ErrUnknownOutcome)
	require.NoError(t, settleAfter(), "it has read only the new primary")
}

// The connections to a pooler outlive a failover.
func TestAPromotedStandbyConfirmsNothingBehindAPooler(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	r := newReplicated(t, true)
	ctx, settle := r.SettleAfter(t.Context())
	err := r.Write(ctx, func(Tx) error { return errAlreadyDone })
	require.ErrorIs(t, err, errAlreadyDone)

	r.failOver(t)
	err = settle()
	require.ErrorIs(t, err, ErrUnknownOutcome)
	require.ErrorIs(t, err, ErrHistoryChanged)
}

func TestSettleInNeedsNoPrivilegeWithoutStandbys(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	database.Revoke(t, "pg_logical_emit_message")
	conn, err := pgtest.Connect(t.Context(), database.URL)
	require.NoError(t, err)
	defer func() { _ = conn.Close(t.Context()) }()

	require.Error(t, settle(t.Context(), conn))
	require.NoError(t, SettleIn(t.Context(), conn))
}
