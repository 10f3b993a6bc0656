package doctor

import (
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg/cluster"
)

func TestAnAddressIsWrongIfOthersRespond(t *testing.T) {
	t.Parallel()
	f := &Facts{probes: []*probe{
		{broker: "a", startID: "1", flag: httpFlag, address: "http://a", alive: true, healthy: true},
		{broker: "b", startID: "2", flag: httpFlag, address: "http://b", alive: true, err: syscall.ECONNREFUSED},
	}}
	report := &Report{Findings: addresses(f)}
	require.Contains(t, requireFinding(t, report, "wrong-address").Text, "b advertises http://b")

	f.probes[1].broker = "a"
	require.Empty(t, addresses(f), "the killed predecessor of a restarted broker")
}

func TestAReadyBrokerWithAnOldHeartbeatUsesAnotherDatabase(t *testing.T) {
	t.Parallel()
	row := cluster.Broker{
		Registration: cluster.Registration{StartID: uuid.New(), Name: "original"},
		SeenAgo:      time.Minute,
	}
	f := &Facts{Database: &DatabaseFacts{Registry: []cluster.Broker{row}}}
	require.Empty(t, unregistered(f))

	f.probes = []*probe{{startID: row.StartID.String(), flag: httpFlag, healthy: true}}
	report := &Report{Findings: unregistered(f)}
	require.Contains(t, requireFinding(t, report, "unregistered-peer").Text, "original")
	require.Empty(t, lost(f, nil))
}
