package pg

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
	"waggle/pg/pgtest"
)

func TestTheFenceWithoutWALFunctionsHoldsOffANewTerm(t *testing.T) {
	t.Parallel()
	ctx, database := t.Context(), pgtest.New(t)
	database.SimulateAurora(t)
	db := openPools(t, database.URL)
	require.NoError(t, db.CheckServer(ctx))

	term := Reign{StartID: uuid.New()}
	config := LeaderConfig{URL: database.URL, StartID: term.StartID, Lease: time.Minute, Knows: db.knows}
	session, err := DialLeader(ctx, config)
	require.NoError(t, err)
	defer pgconnect.Close(session.conn)
	_, _, _, err = session.TryLock(ctx, true)
	require.NoError(t, err)
	term.Epoch, term.Timeline, _, err = session.Bump(ctx)
	require.NoError(t, err)

	var lockErr error
	job := func(context.Context, pgx.Tx) error {
		_, lockErr = db.pool.Exec(ctx, "select from waggle.leader for no key update nowait")
		return nil
	}
	require.NoError(t, db.Fenced(term).Do(ctx, job))
	require.ErrorContains(t, lockErr, "55P03", "a new term must wait for the job")

	database.Administer(t, "update waggle.leader set epoch = epoch + 1")
	require.ErrorAs(t, db.Fenced(term).Do(ctx, job), new(*FencedError))
}
