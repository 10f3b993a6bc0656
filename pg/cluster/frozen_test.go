package cluster_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
)

const (
	rowLock      = "select from waggle.leader for update"
	advisoryLock = "select pg_advisory_xact_lock(1)"
)

// peerSessions plays the sessions of a broker named "peer", and the pools of one named "self".
type peerSessions struct {
	*testing.T
	database *pgtest.Database
	db       *pg.DB
	startID  uuid.UUID
}

func newPeerSessions(t *testing.T) *peerSessions {
	p := &peerSessions{T: t, database: pgtest.New(t), startID: uuid.New()}
	var err error
	p.db, err = pg.Open(t.Context(), pg.Config{URL: p.database.URL, ApplicationName: "waggle self"})
	require.NoError(t, err)
	t.Cleanup(p.db.Close)
	return p
}

// heartbeat registers a broker as seen now.
func (p *peerSessions) heartbeat(startID uuid.UUID, name string) {
	_, err := p.db.Pool().Exec(p.Context(), `insert into waggle.broker (start_id, name, version, http, mesh,
		system_needs, system_knows, record_knows, frame_min, frame_max)
		values ($1, $2, '', '', '', 1, 1, 1, 1, 2)`, startID, name)
	require.NoError(p, err)
}

func (p *peerSessions) open(application string, statements ...string) *pgx.Conn {
	return p.openAt(p.database.URL, application, statements...)
}

func (p *peerSessions) openAt(url, application string, statements ...string) *pgx.Conn {
	conn, err := pg.Connect(p.Context(), url, application)
	require.NoError(p, err)
	p.Cleanup(func() { _ = conn.Close(context.Background()) })
	for _, statement := range statements {
		testkit.RunSQL(p, conn, statement)
	}
	p.awaitWait(conn, "Client")
	return conn
}

// start runs a statement that does not return until the session or the test ends.
func (p *peerSessions) start(conn *pgx.Conn, statement, waitsFor string) {
	returned := make(chan struct{})
	p.Cleanup(func() { <-returned })
	go func() {
		defer close(returned)
		_, _ = conn.Exec(p.Context(), statement)
	}()
	p.awaitWait(conn, waitsFor)
}

func (p *peerSessions) awaitWait(conn *pgx.Conn, eventType string) {
	testkit.AwaitSQL(p, testkit.ConnectTo(p, p.database.SuperURL), fmt.Sprintf(
		"exists (select from pg_stat_activity where pid = %d and wait_event_type = '%s')",
		conn.PgConn().PID(), eventType))
}

func (p *peerSessions) find(quiet time.Duration) []cluster.FrozenBroker {
	found, err := cluster.FindFrozen(p.Context(), p.db, []uuid.UUID{uuid.New(), p.startID}, quiet)
	require.NoError(p, err)
	return found
}

func (p *peerSessions) end(broker cluster.FrozenBroker) (pids []uint32) {
	ended, err := cluster.EndFrozen(p.Context(), p.db, broker)
	require.NoError(p, err)
	for _, session := range ended {
		pids = append(pids, uint32(session.PID))
	}
	return pids
}

func TestFindFrozen(t *testing.T) {
	t.Parallel()
	holds := func(name, lock string) func(*peerSessions) {
		return func(p *peerSessions) {
			p.open("waggle "+name, "begin", lock)
			p.heartbeat(p.startID, name)
		}
	}
	for name, test := range map[string]struct {
		arrange func(*peerSessions)
		frozen  bool
	}{
		"it holds a row":            {holds("peer", rowLock), true},
		"it holds an advisory lock": {holds("peer", advisoryLock), true},
		"it has only read":          {holds("peer", "select from waggle.leader"), false},
		"it has committed":          {holds("peer", rowLock+"; commit"), false},
		"it has this broker's name": {holds("self", rowLock), false},
		"it is not silent on the mesh": {func(p *peerSessions) {
			p.open("waggle peer", "begin", rowLock)
			p.heartbeat(uuid.New(), "peer")
		}, false},
		"the server works on its statement": {func(p *peerSessions) {
			p.start(p.open("waggle peer", "begin", rowLock), "select pg_sleep(3600)", "Timeout")
			p.heartbeat(p.startID, "peer")
		}, false},
		"a migration holds the row": {func(p *peerSessions) {
			p.open("waggle peer")
			p.open("waggle schema", "begin", rowLock)
			p.heartbeat(p.startID, "peer")
		}, false},
		"a broker of another database has its name": {func(p *peerSessions) {
			p.openAt(pgtest.New(p.T).URL, "waggle peer", "begin", rowLock)
			p.heartbeat(p.startID, "peer")
		}, false},
		"a successor that has not registered holds the row": {func(p *peerSessions) {
			p.heartbeat(p.startID, "peer")
			p.open("waggle peer", "begin", rowLock)
		}, false},
		"a successor holds the row on a pooler's old connection": {func(p *peerSessions) {
			holds("peer", rowLock)(p)
			p.heartbeat(uuid.New(), "peer")
		}, false},
		"its predecessor is still registered": {func(p *peerSessions) {
			p.heartbeat(uuid.New(), "peer")
			holds("peer", rowLock)(p)
		}, true},
		"it holds the row on a connection that is newer than its heartbeat": {func(p *peerSessions) {
			p.open("waggle peer")
			p.heartbeat(p.startID, "peer")
			p.open("waggle peer", "begin", rowLock)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newPeerSessions(t)
			test.arrange(p)
			require.Empty(t, p.find(time.Hour), "it has not been quiet for long")
			require.Equal(t, test.frozen, len(p.find(0)) == 1)
		})
	}
}

// A live broker can hold a transaction for long, as the replay of an outbox does.
func TestAStatementOnAnySessionClearsABroker(t *testing.T) {
	t.Parallel()
	for _, application := range []string{"waggle peer", "waggle leader peer"} {
		t.Run(application, func(t *testing.T) {
			t.Parallel()
			p := newPeerSessions(t)
			holder, other := p.open("waggle peer", "begin", rowLock), p.open(application)
			p.heartbeat(p.startID, "peer")
			found := p.find(0)
			require.Len(t, found, 1)

			testkit.RunSQL(t, other, "select")
			require.Empty(t, p.end(found[0]))
			require.NoError(t, holder.Ping(t.Context()))

			const quiet = time.Second
			testkit.Eventually(t, "the statement hides an older transaction", func() bool {
				testkit.AwaitTime(time.Now().Add(quiet))
				began := time.Now()
				testkit.RunSQL(t, other, "select")
				found = p.find(quiet)
				return time.Since(began) < quiet
			})
			require.Empty(t, found)
		})
	}
}

func TestEndFrozenEndsTheHolderAndThoseInLine(t *testing.T) {
	t.Parallel()
	p := newPeerSessions(t)
	holder, inLine := p.open("waggle peer", "begin", rowLock), p.open("waggle peer", "begin")
	p.start(inLine, rowLock, "Lock")
	p.start(p.open("waggle peer", "begin"), "select pg_sleep(3600)", "Timeout")
	p.open("waggle peer")
	p.open("waggle leader peer", "begin")
	p.open("waggle third", "begin", advisoryLock)
	p.openAt(pgtest.New(t).URL, "waggle peer", "begin", rowLock)
	p.heartbeat(p.startID, "peer")

	found := p.find(0)
	require.Len(t, found, 1)
	require.Equal(t, []uint32{inLine.PgConn().PID(), holder.PgConn().PID()}, p.end(found[0]))
	p.open("waggle third", rowLock)
}

func TestEndFrozenSkipsSessionsThatItMayNotEnd(t *testing.T) {
	t.Parallel()
	p := newPeerSessions(t)
	_, peerURL := p.database.NewLogin(t)
	role, url := p.database.NewLogin(t)
	p.database.Administer(t, "grant pg_read_all_stats to "+role)
	holder := p.openAt(peerURL, "waggle peer", "begin", advisoryLock)
	p.openAt(p.database.SuperURL, "waggle peer", "begin", rowLock)
	p.heartbeat(p.startID, "peer")

	var err error
	p.db, err = pg.Open(t.Context(), pg.Config{URL: url})
	require.NoError(t, err)
	defer p.db.Close()
	found := p.find(0)
	require.Len(t, found, 1)
	require.Empty(t, p.end(found[0]))

	p.database.Administer(t, "grant pg_signal_backend to "+role)
	require.Equal(t, []uint32{holder.PgConn().PID()}, p.end(found[0]))
}
