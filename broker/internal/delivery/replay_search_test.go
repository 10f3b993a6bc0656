package delivery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestAPollRenewsAnExpiredReplayBoundUnlessItFindsAReplay(t *testing.T) {
	t.Parallel()
	db, err := pg.Open(t.Context(), pg.Config{URL: pgtest.New(t, pgtest.Finalized()).URL, Passive: true})
	require.NoError(t, err)
	defer db.Close()

	e := New(Config{DB: db})
	g := e.Group(GroupRef{ID: 1})
	g.view.Store(&view{calm: true})
	bound := store.ReplayBound{ReplayedAt: time.Now()}
	boundAfterPoll := func() store.ReplayBound {
		g.lastReplaySearch.Store(&replaySearch{from: bound})
		_, err := e.Poll(t.Context(), []GroupRef{g.GroupRef})
		require.NoError(t, err)
		return g.replaySearch().from
	}
	require.Equal(t, bound, boundAfterPoll())

	_, err = db.Pool().Exec(t.Context(), `insert into waggle.consumer_group (queue_id, name) values (1, 'g');
		insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, sealed, pushed_at, error, retry_count, key_hash, due_at)
		values (1, 1, 'g', 0, gen_random_uuid(), '', '', false, now(), '', 0, 0, '2000-01-01')`)
	require.NoError(t, err)
	require.Zero(t, boundAfterPoll())
}
