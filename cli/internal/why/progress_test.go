package why

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func grantedAgo(age time.Duration) func(*Facts) {
	return func(f *Facts) { f.delivery.Partitions[0].Lease.GrantedAt = whyNow.Add(-age) }
}

func TestALeaseIsQuotedWithItsOwnLength(t *testing.T) {
	t.Parallel()
	remedy := Explain(factsOf(0, 5, lease, option("leaseTime", 300), grantedAgo(15*time.Second)))[0].Remedy
	require.Contains(t, remedy, "granted 15s ago and lasts 45s")
	require.NotContains(t, remedy, "300")

	fromOldBroker := Explain(factsOf(0, 5, lease, option("leaseTime", 300)))[0].Remedy
	require.NotRegexp(t, `\d`, fromOldBroker)
}

func TestOnlySomeReasonsBlockAGroup(t *testing.T) {
	t.Parallel()
	noPops := func(f *Facts) { f.delivery.Consumers.PoppedHere = false }
	kafka := func(members int64) func(*Facts) {
		return func(f *Facts) { f.kafka = &client.KafkaMembership{MemberCount: members} }
	}

	for name, row := range map[string]struct {
		facts  *Facts
		reason string
		blocks bool
	}{
		"ready":                 {factsOf(0, 5), "ready", false},
		"no pops":               {factsOf(0, 5, noPops), "no_consumer", true},
		"new lease":             {factsOf(0, 5, lease, grantedAgo(time.Second)), "leased", false},
		"old lease":             {factsOf(0, 5, lease, grantedAgo(time.Hour)), "leased", true},
		"in flight":             {openFacts(client.OpenCounts{Leased: 2}, 0), "in_flight", false},
		"in flight for long":    {openFacts(client.OpenCounts{Leased: 2}, 0, noPops), "in_flight", true},
		"Kafka at the end":      {factsOf(5, 5, noPops, pinned, kafka(2)), "consumed", false},
		"Kafka with members":    {factsOf(0, 5, noPops, kafka(2)), "uncommitted", false},
		"Kafka without members": {factsOf(0, 5, noPops, kafka(0)), "no_consumer", true},
	} {
		reasons := Explain(row.facts)
		require.Equal(t, row.reason, reasons[0].Name, name)
		require.Equal(t, row.blocks, slices.ContainsFunc(reasons, row.facts.Blocks), name)
	}
}
