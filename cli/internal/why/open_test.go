package why

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

// openFacts is a group with key delivery that has open messages from offset 0 on, and unread ones after them.
func openFacts(counts client.OpenCounts, unread int64, change ...func(*Facts)) *Facts {
	total := counts.Leased + counts.RetryWait + counts.BehindKey + counts.Ready
	f := factsOf(0, total+unread)
	d := f.delivery
	d.Settings.Delivery = client.PerKey
	d.Open = &client.DeliveryOpen{
		Total: total, InFlight: counts.Leased, Limit: 150, ReadAheadLimit: 125, Counts: counts, Unread: unread,
	}
	p := &d.Partitions[0]
	p.Pending, p.NextUnread, p.UnreadAt = d.Pending, total, p.OldestAt

	example := func(count int64, m client.OpenMessage) *client.OpenMessage {
		if count == 0 {
			return nil
		}
		m.ID, m.Partition, m.Key, m.Attempt = "id", "acme", "hot", 1
		return &m
	}
	soon := new(whyNow.Add(time.Minute))
	retry := client.OpenMessage{
		State: client.OpenRetryWait, RetryAt: soon, LastError: "refused\n    at charge", Blocks: counts.BehindKey,
	}
	d.Open.NextExpiry = example(counts.Leased, client.OpenMessage{State: client.OpenLeased, LeaseExpiresAt: soon})
	d.Open.NextRetry = example(counts.RetryWait, retry)
	d.Open.Blocker = example(counts.BehindKey, retry)

	for _, c := range change {
		c(f)
	}

	// A broker stops a partition at the group's limits.
	pastKeys := d.Settings.Delivery == client.PerKey && d.Open.Total >= d.Open.ReadAheadLimit
	p.Stopped = p.Stopped || unreadIn(p) > 0 && (d.Open.Total >= d.Open.Limit || pastKeys)
	return f
}

func groupPaused(f *Facts) { f.delivery.Settings.Paused = true }

func maxInFlight(n int) func(*Facts) {
	return func(f *Facts) { f.delivery.Settings.MaxInFlight = n }
}

func rateLimit(perSecond, balance float64) func(*Facts) {
	return func(f *Facts) {
		f.delivery.Settings.RatePerSecond, f.delivery.RateBalance = perSecond, &balance
	}
}

func TestReasonsOfGroupSettingsAndOpenMessages(t *testing.T) {
	t.Parallel()
	type counts = client.OpenCounts
	stuck := counts{RetryWait: 1, BehindKey: 4}
	perMessage := func(f *Facts) { f.delivery.Settings.Delivery = client.PerMessage }
	noConsumers := func(f *Facts) { f.delivery.Consumers.PoppedHere = false }
	parkedElsewhere := func(f *Facts) { f.parked = 2 }
	behind := func(f *Facts) {
		f.delivery.Message.Open = &client.OpenMessage{State: client.OpenBehindKey}
		f.delivery.Message.Blocker = f.delivery.Open.Blocker
	}
	perPartition := func(f *Facts) {
		d := f.delivery
		d.Settings.MaxInFlightPerPartition = 2
		d.Partitions[0].Processing, d.Partitions[0].Ready = d.Open.Counts.Leased, d.Open.Counts.Ready
	}
	cancelled := func(f *Facts) { f.delivery.Message.Cancelled = true }
	allCancelled := func(f *Facts) { f.delivery.Pending, f.delivery.Open.Cancelled = 0, 5 }

	for name, row := range map[string]struct {
		facts      *Facts
		want, says string
	}{
		"paused partition group": {factsOf(0, 5, groupPaused), "group_paused", "ledger --queue bills --no-paused"},
		"paused":                 {openFacts(counts{Ready: 1}, 5, groupPaused), "group_paused", "is paused"},
		"rate of a partition group": {
			factsOf(0, 5, rateLimit(0.5, 0)), "rate_limited", "is 0.5, so delivering them takes about 10s",
		},
		"tiny rate":        {factsOf(0, 5, rateLimit(1e-300, 0)), "rate_limited", "takes about 36500d"},
		"rate not reached": {openFacts(counts{}, 5, rateLimit(100, 99)), "ready", "5 messages"},
		"in flight":        {openFacts(counts{Leased: 2}, 5, maxInFlight(2)), "max_in_flight in_flight", "is 2."},
		"room for one":     {openFacts(counts{Leased: 1}, 5, maxInFlight(2)), "ready in_flight", "1 message is leased"},
		"nothing to lease": {openFacts(counts{Leased: 2}, 0, maxInFlight(2)), "in_flight", "2 messages are leased"},
		"due retry":        {openFacts(counts{Ready: 3}, 0), "ready", "3 messages"},
		"delayed":          {openFacts(counts{}, 5, option("delayedProcessing", 600)), "delayed", "5 messages"},
		"stuck key": {
			openFacts(stuck, 0), "behind_key retry_wait",
			"waggle group dead-letter ledger --queue bills --partition=acme --offset 0",
		},
		"hot key": {
			openFacts(counts{RetryWait: 1, BehindKey: 124}, 5), "open_limit behind_key retry_wait",
			`124 of them behind key "hot"`,
		},
		"limit without consumers": {
			openFacts(counts{Leased: 150}, 5, noConsumers), "open_limit no_consumer in_flight", "is 150 leased",
		},
		"below the limit": {openFacts(counts{RetryWait: 149}, 5, perMessage), "ready retry_wait", `"refused"`},
		"too many retries": {
			openFacts(counts{RetryWait: 150}, 5, perMessage), "open_limit retry_wait", "150 messages that wait for a",
		},
		"full partition": {
			openFacts(counts{Leased: 2, Ready: 1}, 5, perPartition), "max_in_flight_per_partition in_flight",
			"6 messages in partition acme must wait",
		},
		"partition has room": {openFacts(counts{Leased: 1}, 5, perPartition), "ready in_flight", "5 messages"},
		"cancelled message":  {openFacts(stuck, 5, message(7), cancelled), "cancelled", `"t" was cancelled`},
		"all cancelled":      {openFacts(counts{}, 5, allCancelled), "cancelled", "--state cancelled"},

		"settled message":   {openFacts(stuck, 0, message(2)), "consumed", `has consumed message "t"`},
		"unread message":    {openFacts(stuck, 5, message(7)), "ready", "ready for delivery"},
		"blocked message":   {openFacts(stuck, 5, message(2), behind), "behind_key", "is due for attempt 2"},
		"idle consumers":    {factsOf(0, 9, lease, parkedElsewhere), "leased idle_consumers", "--delivery key"},
		"nothing for them":  {factsOf(0, 3, lease, parkedElsewhere), "leased", "3 messages"},
		"no idle consumers": {factsOf(0, 9, lease), "leased", "9 messages"},
	} {
		var names []string
		var text string
		for _, r := range Explain(row.facts) {
			names, text = append(names, r.Name), text+r.Text+"\n"+r.Remedy+"\n"
		}
		require.Equal(t, row.want, strings.Join(names, " "), name)
		require.Contains(t, text, row.says, name)
	}
}
