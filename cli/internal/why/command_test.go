package why

import (
	"testing"

	"waggle/client"

	"github.com/stretchr/testify/require"
)

func TestRemediesSuitTheKindOfGroup(t *testing.T) {
	t.Parallel()
	named := func(group string) func(*Facts) {
		return func(f *Facts) { f.delivery.Group = group }
	}
	expired := func(f *Facts) { f.delivery.Open.NextExpiry.Attempt = 3 }
	idle := func(f *Facts) { f.parked = 2 }
	filtered := func(f *Facts) { f.delivery.Settings.Filter = "@.payload.a == 1" }
	closed := func(f *Facts) { f.delivery.Partitions[0].Closed = "modified" }
	destination := named("destination:d")
	leased := client.OpenCounts{Leased: 1}

	for name, row := range map[string]struct {
		facts      *Facts
		says, lack string
	}{
		"expired lease":      {openFacts(leased, 0, expired), "deliveryLimit", "RedrivePolicy"},
		"expired SQS lease":  {openFacts(leased, 0, expired, named("sqs")), "RedrivePolicy", "deliveryLimit"},
		"idle destination":   {factsOf(0, 9, lease, idle, destination), "connectors file", "group configure"},
		"destination lease":  {factsOf(0, 3, lease, destination), "connector list", "Acknowledging"},
		"destination filter": {factsOf(5, 5, filtered, destination), "connectors file", "group configure"},
		"modified message":   {factsOf(0, 5, closed), "waggle seek bills --group ledger --partition acme", "--url"},
	} {
		var remedies string
		for _, r := range Explain(row.facts) {
			remedies += r.Remedy + "\n"
		}
		require.Contains(t, remedies, row.says, name)
		require.NotContains(t, remedies, row.lack, name)
	}
}

func TestDoctorIsSuggestedWithoutATenant(t *testing.T) {
	t.Parallel()
	f := &Facts{away: []string{"http://a"}, connection: []string{"--url", "http://a", "--tenant", "acme"}}
	require.Equal(t, "Run `waggle doctor --url http://a` to diagnose the database.", Explain(f)[0].Remedy)
}
