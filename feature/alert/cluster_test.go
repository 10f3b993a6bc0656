package alert

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/health"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/cluster"
)

var enabled = Settings{Queue: "alerts"}

func withDestination(lastError string) *Local {
	c := health.Connector{Kind: "destination", Name: "d", LastError: lastError}
	return &Local{Connectors: []Connector{{Connector: c, Queue: "orders"}}}
}

func TestOnlyABrokerThatDisappearedIsLost(t *testing.T) {
	f := newFixture(t)
	brokers := map[string]*Service{}
	for _, name := range []string{"killed", "stopped", "restarted", "cut-off"} {
		brokers[name] = f.start(name, enabled, &Local{})
		f.silence(brokers[name], time.Minute)
	}
	f.start("restarted", enabled, &Local{})
	require.NoError(t, cluster.Leave(t.Context(), f.plane.Env.DB, brokers["stopped"].config.StartID))
	f.mesh[brokers["cut-off"].config.StartID] = true

	f.job.connectedAt = time.Now().Add(time.Hour)
	require.Empty(t, f.run(), "every heartbeat is old after an outage")
	f.job.connectedAt = time.Time{}
	require.Equal(t, []string{"firing broker-lost:killed"}, f.run())
	f.job.connectedAt = time.Now().Add(time.Hour)
	require.Empty(t, f.run(), "a new leader does not resolve it")
	f.job.connectedAt = time.Time{}

	again := f.start("killed", enabled, &Local{})
	require.Equal(t, []string{"resolved broker-lost:killed"}, f.run())
	require.NoError(t, cluster.Leave(t.Context(), f.plane.Env.DB, again.config.StartID))
	require.Empty(t, f.run(), "its successor has shut down cleanly")
}

func TestAForgottenBrokerFiresBeforeItIsResolved(t *testing.T) {
	f := newFixture(t)
	lost := f.start("lost", enabled, &Local{})
	f.silence(lost, health.RecentHeartbeat)
	f.mesh[lost.config.StartID] = false
	f.lead(f.service(Settings{Queue: "alerts", After: time.Hour}, &Local{}))
	require.Empty(t, f.run())

	f.sql(`delete from waggle.broker`)
	f.lead(f.service(enabled, &Local{}))
	require.Equal(t, []string{"firing broker-lost:lost"}, f.run())
	require.Equal(t, []string{"resolved broker-lost:lost"}, f.run())
	testkit.AwaitSQL(t, f.conn, `not exists (select from waggle.setting where name like 'alertreport:%')`)
}

func TestTheLeaderSeesTheProblemsOfPeers(t *testing.T) {
	f := newFixture(t)
	local := withDestination("status 500 \x00")
	local.Spool.PendingMessages = 3
	local.Connectors = append(local.Connectors,
		Connector{Connector: health.Connector{Kind: "outbox", Name: "o", FailedRows: 1}})
	f.start("healthy", enabled, withDestination(""))
	peer := f.start("peer", Settings{}, local)
	require.Equal(t, []string{"firing spool:peer", "firing connector:destination/d", "firing outbox:o"}, f.run())

	*local = *withDestination("")
	f.report(peer)
	require.Equal(t, []string{"resolved spool:peer", "resolved connector:destination/d", "resolved outbox:o"}, f.run())
}

func TestASilentBrokerResolvesNothing(t *testing.T) {
	f := newFixture(t)
	local := withDestination("status 500")
	local.Spool.PendingMessages = 3
	peer := f.start("peer", enabled, local)
	_, err := f.plane.Env.DB.EnsureInstallation(t.Context())
	require.NoError(t, err)
	dir := pg.SpoolDirectory{ID: uuid.New(), Broker: "peer", Path: "/spool"}
	require.NoError(t, f.plane.Env.DB.RegisterSpool(t.Context(), dir, peer.config.StartID))
	require.Len(t, f.run(), 2)

	f.sql(`update waggle.setting set changed_at = now() - interval '1 minute'`)
	require.Empty(t, f.run(), "its report is stale")
	f.silence(peer, time.Minute)
	require.Equal(t, []string{"firing broker-lost:peer"}, f.run(), "its spool is orphaned")

	successor := f.start("successor", enabled, withDestination(""))
	dir.Broker = "successor"
	require.NoError(t, f.plane.Env.DB.RegisterSpool(t.Context(), dir, successor.config.StartID))
	require.Equal(t, []string{"resolved spool:peer", "resolved connector:destination/d"}, f.run())
}

func TestALeaderWithoutTheFlagUsesThatOfAPeer(t *testing.T) {
	f := newFixture(t)
	f.addDeadTimer(ours, "q")
	leader := f.start("leader", Settings{}, &Local{})
	f.lead(leader)
	require.NoError(t, f.try())
	testkit.AwaitSQL(t, f.conn, `not exists (select from waggle.setting where name like 'alert%')`)

	peer := f.start("peer", enabled, &Local{})
	f.report(leader)
	require.Equal(t, []string{"firing dead-timers:q"}, f.run())

	require.NoError(t, cluster.Leave(t.Context(), f.plane.Env.DB, peer.config.StartID))
	f.report(leader)
	f.sql(`delete from waggle.timer`)
	require.Empty(t, f.run(), "no broker asks for alerts")
}
