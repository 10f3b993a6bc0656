package node

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/mesh"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestLeaderGone(t *testing.T) {
	t.Parallel()
	id, other := uuid.New(), uuid.New()
	leads := func(state mesh.State) mesh.Member { return mesh.Member{StartID: id, State: state, Leader: true} }
	follows := func(state mesh.State) mesh.Member { return mesh.Member{StartID: other, State: state} }
	view := func(members ...mesh.Member) *mesh.View { return &mesh.View{Members: members} }
	alive := view(leads(mesh.StateAlive), follows(mesh.StateAlive))
	for name, test := range map[string]struct {
		before, now *mesh.View
		gone        bool
	}{
		"nothing changed":             {alive, alive, false},
		"the leader is suspect":       {alive, view(leads(mesh.StateSuspect), follows(mesh.StateAlive)), true},
		"the leader is dead":          {alive, view(leads(mesh.StateDead), follows(mesh.StateAlive)), true},
		"the leader has left":         {alive, view(leads(mesh.StateLeft), follows(mesh.StateAlive)), true},
		"the leader is not listed":    {alive, view(follows(mesh.StateAlive)), true},
		"it was gone before":          {view(leads(mesh.StateSuspect)), view(leads(mesh.StateDead)), false},
		"the leader is back":          {view(leads(mesh.StateSuspect)), view(leads(mesh.StateAlive)), false},
		"somebody else is dead":       {alive, view(leads(mesh.StateAlive), follows(mesh.StateDead)), false},
		"it gave up and lives":        {alive, view(follows(mesh.StateAlive), mesh.Member{StartID: id, State: mesh.StateAlive}), false},
		"this broker itself is going": {view(mesh.Member{StartID: id, Self: true, State: mesh.StateAlive, Leader: true}), view(), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.gone, leaderGone(test.before, test.now))
		})
	}
}

// countedCheck counts its runs, and remembers whether it has been reset since the last.
type countedCheck struct {
	runs, next atomic.Int64
	wasReset   atomic.Bool
}

func (c *countedCheck) run(context.Context, []mesh.Silence) time.Duration {
	c.runs.Add(1)
	c.wasReset.Store(false)
	return time.Duration(c.next.Load())
}

func (c *countedCheck) reset() { c.wasReset.Store(true) }

func TestPeerWatcher(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var state, silent atomic.Value
		state.Store(mesh.StateAlive)
		silent.Store([]mesh.Silence(nil))
		var hints atomic.Int64
		check := &countedCheck{}
		w := peerWatcher{
			view: func() *mesh.View {
				return &mesh.View{Members: []mesh.Member{{Leader: true, State: state.Load().(mesh.State)}}}
			},
			silent:     func() []mesh.Silence { return silent.Load().([]mesh.Silence) },
			leaderGone: func() { hints.Add(1) },
			checks:     []silenceCheck{check},
		}
		go w.run(t.Context())
		runsIn := func(wait time.Duration, peers ...mesh.Silence) int {
			silent.Store(peers)
			time.Sleep(wait)
			synctest.Wait()
			return int(check.runs.Swap(0))
		}
		fresh, stale := mesh.Silence{For: time.Second}, mesh.Silence{For: freshSilence}

		require.Zero(t, runsIn(time.Minute), "all peers are heard")
		require.Equal(t, 1, runsIn(peerWatch, fresh), "the first check comes at once")
		require.Equal(t, 10, runsIn(2*time.Second, stale, fresh))
		require.Equal(t, 60, runsIn(time.Minute, stale))
		require.False(t, check.wasReset.Load())
		require.Zero(t, runsIn(peerWatch))
		require.True(t, check.wasReset.Load())

		check.next.Store(int64(500 * time.Millisecond))
		require.Equal(t, 20, runsIn(10*time.Second, stale), "a check can name its next run")

		require.Zero(t, hints.Load())
		state.Store(mesh.StateSuspect)
		runsIn(time.Minute)
		require.EqualValues(t, 1, hints.Load())
	})
}

// silentPeer is a registered broker, and the pools and log of another that checks it.
type silentPeer struct {
	*testing.T
	url     string
	startID uuid.UUID
	db      *pg.DB
	logger  *zap.Logger
	logs    *observer.ObservedLogs
}

func newSilentPeer(t *testing.T, knows int) *silentPeer {
	p := &silentPeer{T: t, url: pgtest.New(t).URL, startID: uuid.New()}
	var err error
	p.db, err = pg.Open(t.Context(), pg.Config{URL: p.url})
	require.NoError(t, err)
	t.Cleanup(p.db.Close)
	core, logs := observer.New(zapcore.WarnLevel)
	p.logger, p.logs = zap.New(core), logs

	p.exec(`insert into waggle.broker (start_id, name, version, http, mesh,
		system_needs, system_knows, record_knows, frame_min, frame_max)
		values ($1, 'first', '', '', '', 1, $2, 1, 1, 2)`, p.startID, knows)
	return p
}

func (p *silentPeer) exec(sql string, args ...any) {
	_, err := p.db.Pool().Exec(p.Context(), sql, args...)
	require.NoError(p, err)
}

func (p *silentPeer) silence() []mesh.Silence {
	return []mesh.Silence{{StartID: uuid.New()}, {StartID: p.startID}}
}

// lead makes the peer the leader, and waits until its session counts as idle.
func (p *silentPeer) lead() *pg.LeaderSession {
	session, err := pg.DialLeader(p.Context(), pg.LeaderConfig{
		URL: p.url, Name: "first", StartID: p.startID, Lease: time.Hour,
		Knows: pg.Knows{System: schema.BuildKnows, Record: 1},
	})
	require.NoError(p, err)
	p.Cleanup(session.Close)
	won, _, _, err := session.TryLock(p.Context(), true)
	require.NoError(p, err)
	require.True(p, won)
	_, _, _, err = session.Bump(p.Context())
	require.NoError(p, err)

	testkit.AwaitTime(time.Now().Add(lease/10 + 50*time.Millisecond)) // the age of a session cannot be set
	return session
}

func TestLeaderCheck(t *testing.T) {
	t.Parallel()
	const current, earlier = schema.BuildKnows, migration.Steps
	for name, test := range map[string]struct {
		knows  int
		unseen time.Duration
		heard  bool
		// between happens between the two runs.
		between func(*silentPeer, *leaderCheck, *pg.LeaderSession)
		ended   bool
	}{
		"neither the mesh nor the database hears it": {knows: current, unseen: 3 * time.Second, ended: true},
		"the database hears it":                      {knows: current},
		"the mesh hears it":                          {knows: current, unseen: time.Minute, heard: true},
		"an earlier release is within its limit":     {knows: earlier, unseen: 3 * time.Second},
		"an earlier release is beyond its limit":     {knows: earlier, unseen: 7 * time.Second, ended: true},
		"a heartbeat that was held up arrives": {
			knows: current, unseen: time.Minute,
			between: func(p *silentPeer, _ *leaderCheck, session *pg.LeaderSession) {
				require.NoError(p, session.Heartbeat(p.Context()))
			},
		},
		"the mesh has heard it in between": {
			knows: current, unseen: time.Minute,
			between: func(_ *silentPeer, check *leaderCheck, _ *pg.LeaderSession) { check.reset() },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newSilentPeer(t, test.knows)
			session := p.lead()
			hinted := false
			check := &leaderCheck{db: p.db, logger: p.logger, ended: func() { hinted = true }}
			silent := p.silence()
			if test.heard {
				silent = silent[:1]
			}

			for run := range 2 {
				require.Empty(t, p.logs.All(), "one finding is not enough")
				if run == 1 && test.between != nil {
					test.between(p, check, session)
				}
				p.exec("update waggle.leader_seen set seen_at = clock_timestamp() - $1::interval", test.unseen)
				check.run(t.Context(), silent)
			}

			require.Equal(t, test.ended, hinted)
			require.Equal(t, test.ended, session.Heartbeat(t.Context()) != nil)
			if !test.ended {
				require.Empty(t, p.logs.All())
				return
			}
			require.Len(t, p.logs.All(), 1)
			line := p.logs.All()[0].ContextMap()
			require.Equal(t, "WG0208", line["code"])
			require.Equal(t, "first", line["leader"])
			require.Equal(t, p.startID.String(), line["start_id"])
		})
	}
}

// holdLock leaves a transaction of the peer open until it seems frozen.
func (p *silentPeer) holdLock() *pgx.Conn {
	conn, err := pg.Connect(p.Context(), p.url, "waggle first")
	require.NoError(p, err)
	p.Cleanup(func() { _ = conn.Close(context.Background()) })
	p.exec("update waggle.broker set seen_at = clock_timestamp()")
	testkit.RunSQL(p, conn, "begin")
	testkit.RunSQL(p, conn, "select from waggle.leader for share")

	testkit.AwaitTime(time.Now().Add(frozenAfter + 50*time.Millisecond))
	return conn
}

func TestLockCheckEndsOnlyWhatItHasFoundTwice(t *testing.T) {
	t.Parallel()
	p := newSilentPeer(t, schema.BuildKnows)
	conn := p.holdLock()
	check := &lockCheck{db: p.db, logger: p.logger}

	require.Equal(t, confirmFrozenAfter, check.run(t.Context(), p.silence()))
	check.reset()
	require.Equal(t, confirmFrozenAfter, check.run(t.Context(), p.silence()))
	require.Empty(t, p.logs.All())

	require.Zero(t, check.run(t.Context(), p.silence()))
	require.Len(t, p.logs.All(), 1)
	line := p.logs.All()[0].ContextMap()
	require.Equal(t, "WG0212", line["code"])
	require.Equal(t, "first", line["broker"])
	require.EqualValues(t, conn.PgConn().PID(), line["pid"])
}

// Requests that wait for the frozen peer's locks can occupy the whole general pool.
func TestChecksNeedNoGeneralConnection(t *testing.T) {
	t.Parallel()
	p := newSilentPeer(t, schema.BuildKnows)
	p.lead()
	p.holdLock()
	p.exec("update waggle.leader_seen set seen_at = seen_at - interval '1 minute'")
	for range p.db.Pool().Config().MaxConns {
		conn, err := p.db.Pool().Acquire(t.Context())
		require.NoError(t, err)
		defer conn.Release()
	}

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	locks := &lockCheck{db: p.db, logger: p.logger}
	leaders := &leaderCheck{db: p.db, logger: p.logger, ended: func() {}}
	for _, check := range []silenceCheck{locks, locks, leaders, leaders} {
		check.run(ctx, []mesh.Silence{{StartID: p.startID, Dead: true}})
	}

	var codes []any
	for _, line := range p.logs.All() {
		codes = append(codes, line.ContextMap()["code"])
	}
	require.Equal(t, []any{"WG0212", "WG0208"}, codes)
}

func TestFailingChecksLogOnce(t *testing.T) {
	t.Parallel()
	p := newSilentPeer(t, schema.BuildKnows)
	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()

	checks := []silenceCheck{&lockCheck{db: p.db, logger: p.logger}, &leaderCheck{db: p.db, logger: p.logger}}
	for _, check := range checks {
		for _, ctx := range []context.Context{expired, expired, t.Context(), expired} {
			check.run(ctx, p.silence())
		}
		require.Len(t, p.logs.TakeAll(), 2, "once for each series of failures")
	}
}
