package pg_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

// lingerBundle is a leader, as another broker finds it in the database.
type lingerBundle struct {
	*lockBundle
	db     *pg.DB
	leader *pg.LeaderSession
}

func newLinger(t *testing.T) *lingerBundle {
	t.Helper()
	b := newLock(t)
	leader, _ := b.lead("first", lease)
	db, err := pg.Open(b.ctx, pg.Config{URL: b.url, Knows: pg.Knows{System: schema.BuildKnows, Record: 1}})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return &lingerBundle{b, db, leader}
}

func (b *lingerBundle) backend() *cluster.LeaderBackend {
	b.Helper()
	backend, err := cluster.FindLeaderBackend(b.ctx, b.db)
	require.NoError(b, err)
	return backend
}

// silence lets time pass in which the leader has not stamped itself.
func (b *lingerBundle) silence() {
	b.exec("update waggle.leader_seen set seen_at = seen_at - interval '210 seconds'")
}

func (b *lingerBundle) end(backend *cluster.LeaderBackend) bool {
	b.Helper()
	ended, err := cluster.EndLeaderSession(b.ctx, b.db, backend, 2*lease/3, 0)
	require.NoError(b, err)
	return ended
}

func TestEndLeaderSession(t *testing.T) {
	t.Parallel()

	t.Run("frees the lock of a leader that is silent", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.silence()
		backend := b.backend()
		require.Equal(t, "first", backend.Name)
		require.Greater(t, backend.Unseen, 210*time.Second)
		require.True(t, b.end(backend))
		second := b.dial("second", lease)
		require.Eventually(t, func() bool {
			won, _, _, err := second.TryLock(b.ctx, false)
			require.NoError(t, err)
			return won
		}, lease/2, 10*time.Millisecond, "long before the server would end the idle session")
		require.Error(t, b.leader.Heartbeat(b.ctx))
		require.False(t, b.end(backend), "there is nothing left to end")
	})

	t.Run("counts the silence from now after the clock was set back", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.exec("update waggle.leader_seen set seen_at = seen_at + interval '8 hours'")
		require.False(t, b.end(b.backend()))
		b.silence()
		require.True(t, b.end(b.backend()))
	})

	t.Run("spares a leader that has stamped itself since it was looked at", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.silence()
		backend := b.backend()
		require.NoError(t, b.leader.Heartbeat(b.ctx))
		require.False(t, b.end(backend))
		require.Less(t, b.backend().Unseen, 2*lease/3)
		require.NoError(t, b.leader.Heartbeat(b.ctx))
	})

	t.Run("spares a leader whose slow heartbeat has just ended", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.silence()
		backend := b.backend()
		require.Less(t, backend.Idle, time.Minute)
		ended, err := cluster.EndLeaderSession(b.ctx, b.db, backend, 2*lease/3, time.Minute)
		require.NoError(t, err)
		require.False(t, ended)
	})

	t.Run("spares a leader whose heartbeat the server holds up", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.silence()
		require.NoError(t, b.leader.WaitForLocks(b.ctx))
		holder := testkit.ConnectTo(t, b.url)
		testkit.RunSQL(t, holder, "begin")
		testkit.RunSQL(t, holder, "select from waggle.leader_seen for update")
		beaten := make(chan error, 1)
		go func() { beaten <- b.leader.Heartbeat(b.ctx) }()
		testkit.AwaitSQL(t, testkit.ConnectTo(t, b.url),
			"exists (select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock')")

		backend := b.backend()
		require.Zero(t, backend.Idle)
		require.False(t, b.end(backend))
		testkit.RunSQL(t, holder, "rollback")
		require.NoError(t, <-beaten)
	})

	for name, change := range map[string]func(*cluster.LeaderBackend){
		"spares a younger backend with the same pid": func(l *cluster.LeaderBackend) {
			l.Start = l.Start.Add(-time.Microsecond)
		},
		"spares another pid":                 func(l *cluster.LeaderBackend) { l.PID++ },
		"spares the leader of another epoch": func(l *cluster.LeaderBackend) { l.Epoch-- },
		"spares the leader of another start": func(l *cluster.LeaderBackend) { l.StartID = uuid.New() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newLinger(t)
			b.silence()
			backend := b.backend()
			change(backend)
			require.False(t, b.end(backend))
			require.NoError(t, b.leader.Heartbeat(b.ctx))
		})
	}

	t.Run("terminates another role's session when privileged", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		b.silence()
		other, err := pg.Open(b.ctx, pg.Config{URL: b.super})
		require.NoError(t, err)
		t.Cleanup(other.Close)
		ended, err := cluster.EndLeaderSession(b.ctx, other, b.backend(), 2*lease/3, 0)
		require.NoError(t, err)
		require.True(t, ended)
	})

	t.Run("finds nobody after a resignation", func(t *testing.T) {
		t.Parallel()
		b := newLinger(t)
		require.NoError(t, b.leader.Unlock(b.ctx))
		require.Nil(t, b.backend())
	})
}
