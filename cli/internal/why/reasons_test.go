package why

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

var whyNow = time.Date(2031, 4, 5, 6, 0, 0, 0, time.UTC)

// factsOf is a queue with one partition, pushed to a minute ago, and a group that has popped.
func factsOf(next, end int64, change ...func(*Facts)) *Facts {
	pushed := whyNow.Add(-time.Minute)
	d := &client.Delivery{
		Queue: "bills", Group: "ledger", At: whyNow, Options: map[string]any{}, Pending: end - next, PartitionCount: 1,
		Subscription: &client.Subscription{Mode: "all"},
		Partitions: []client.DeliveryPartition{
			{Partition: "acme", Next: next, End: end, OldestAt: &pushed, NewestAt: &pushed},
		},
	}
	d.Consumers.PoppedHere = true
	f := &Facts{asked: client.DeliveryQuery{Queue: "bills", Group: "ledger"}, delivery: d}
	for _, c := range change {
		c(f)
	}
	return f
}

func option(name string, value float64) func(*Facts) {
	return func(f *Facts) { f.delivery.Options[name] = value }
}

func lease(f *Facts) {
	f.delivery.Partitions[0].Lease = &client.DeliveryLease{ID: "l", ExpiresAt: whyNow.Add(30 * time.Second), To: 3}
}

// message asks for one that was pushed a minute ago.
func message(offset int64) func(*Facts) {
	return func(f *Facts) {
		f.asked.Partition, f.asked.TransactionID = "acme", "t"
		f.delivery.Message = &client.DeliveryMessage{Offset: offset, PushedAt: whyNow.Add(-time.Minute)}
	}
}

func buried(f *Facts) {
	f.delivery.DeadLetters.Count = 1
	f.delivery.DeadLetters.Newest = &client.DeliveryLetter{Partition: "acme", TransactionID: "t", Error: "refused"}
}

// pinned is a group that only popped single partitions.
func pinned(f *Facts) { f.delivery.Subscription = &client.Subscription{} }

func given(f *Facts) { f.delivery.Partitions[0].Given = true }

func startsNow(f *Facts) {
	f.delivery.Subscription = &client.Subscription{Mode: "new", From: &whyNow}
}

func TestReasonsFollowFromFacts(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		facts *Facts
		want  []string
	}{
		"no queue":    {&Facts{missing: missingQueue}, []string{"no_such_queue"}},
		"no database": {&Facts{away: []string{"http://a"}}, []string{"database_away"}},
		"no database, and a broker that starts": {
			&Facts{away: []string{"http://a"}, starting: []client.Health{{URL: "http://b"}}},
			[]string{"database_away", "broker_starting"},
		},
		"no partition": {&Facts{missing: missingPartition}, []string{"no_such_partition"}},
		"no group": {
			factsOf(0, 5, func(f *Facts) { f.delivery.Subscription = nil }),
			[]string{"no_such_group"},
		},
		"nothing pushed": {
			factsOf(0, 0, func(f *Facts) { f.delivery.Subscription = nil }),
			[]string{"empty"},
		},
		"free": {factsOf(0, 5), []string{"ready"}},
		"free, pops paused": {
			factsOf(0, 5, func(f *Facts) { f.delivery.PopsPaused = true }),
			[]string{"pops_paused", "ready"},
		},
		"nobody asks": {
			factsOf(0, 5, func(f *Facts) { f.delivery.Consumers.PoppedHere = false }),
			[]string{"no_consumer"},
		},
		"asked at another broker": {
			factsOf(0, 5, func(f *Facts) { f.delivery.Consumers.PoppedHere, f.consumers = false, true }),
			[]string{"ready"},
		},
		"leased":                {factsOf(0, 5, lease), []string{"leased"}},
		"leased before delayed": {factsOf(0, 5, lease, option("delayedProcessing", 90)), []string{"leased"}},
		"delayed":               {factsOf(0, 5, option("delayedProcessing", 61)), []string{"delayed"}},
		"delay is over":         {factsOf(0, 5, option("delayedProcessing", 60)), []string{"ready"}},
		"buffered":              {factsOf(0, 5, option("windowBuffer", 61)), []string{"buffered"}},
		"window is over":        {factsOf(0, 5, option("windowBuffer", 60)), []string{"ready"}},
		"closed": {
			factsOf(0, 5, func(f *Facts) { f.delivery.Partitions[0].Closed = "no key" }),
			[]string{"no_key"},
		},
		"comes again": {
			factsOf(0, 5, func(f *Facts) { f.delivery.Partitions[0].Deliveries = 2 }),
			[]string{"ready", "retried", "no_delivery_limit"},
		},
		"the first was given up": {factsOf(1, 5, buried), []string{"ready", "dead_lettered"}},
		"consumed":               {factsOf(5, 5), []string{"consumed"}},
		"given up":               {factsOf(5, 5, buried), []string{"dead_lettered", "consumed"}},
		"begins later":           {factsOf(5, 5, startsNow), []string{"before_start"}},
		"never popped there":     {factsOf(5, 5, pinned), []string{"before_start"}},
		"popped there":           {factsOf(5, 5, pinned, given), []string{"consumed"}},
		"retention took all": {
			factsOf(5, 5, func(f *Facts) { f.delivery.Partitions[0].Start = 5 }),
			[]string{"removed"},
		},
		"brokers cut off": {factsOf(0, 5, func(f *Facts) {
			f.mesh = []client.MeshMember{{Self: true, State: "alive"}, {Registered: true, State: "unheard"}}
		}), []string{"ready", "mesh_cut"}},
		"one broker, no mesh": {
			factsOf(0, 5, func(f *Facts) { f.mesh = []client.MeshMember{{Self: true, State: "off"}} }),
			[]string{"ready"},
		},
		"a broker has left": {
			factsOf(0, 5, func(f *Facts) { f.mesh = []client.MeshMember{{Registered: true, State: "left"}} }),
			[]string{"ready"},
		},
		"slow database": {
			factsOf(0, 5, func(f *Facts) { f.delivery.DatabaseMillis = 100 }),
			[]string{"ready", "database_slow"},
		},

		"message not known": {
			factsOf(0, 5, message(0), func(f *Facts) { f.delivery.Message = nil }),
			[]string{"no_such_message"},
		},
		"message next":           {factsOf(2, 5, message(2)), []string{"ready"}},
		"message behind others":  {factsOf(2, 5, message(4)), []string{"behind", "ready"}},
		"message leased":         {factsOf(0, 5, message(2), lease), []string{"leased"}},
		"message behind a lease": {factsOf(0, 5, message(3), lease), []string{"behind", "leased"}},
		"message consumed":       {factsOf(2, 5, message(1)), []string{"consumed"}},
		"message given up":       {factsOf(2, 5, message(1), buried), []string{"dead_lettered"}},
		"message before start":   {factsOf(2, 5, message(1), startsNow), []string{"before_start"}},
		"message never popped":   {factsOf(2, 5, message(1), pinned), []string{"before_start"}},
		"message popped":         {factsOf(2, 5, message(1), pinned, given), []string{"consumed"}},
		"message taken": {
			factsOf(2, 5, message(1), func(f *Facts) { f.delivery.Message.Removed = true }),
			[]string{"removed"},
		},
		"message passed by newer": {
			factsOf(2, 5, message(1), func(f *Facts) { f.delivery.Subscription.Conflation = true }),
			[]string{"conflated"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var got []string
			for _, reason := range Explain(row.facts) {
				require.NotEmpty(t, reason.Text)
				require.NotEmpty(t, reason.Remedy)
				got = append(got, reason.Name)
			}
			require.Equal(t, row.want, got)
		})
	}
}

func TestReasonsBeginWithWhatHoldsMost(t *testing.T) {
	t.Parallel()
	f := factsOf(0, 9, option("delayedProcessing", 61))
	leased := f.delivery.Partitions[0]
	leased.Partition, leased.End = "busy", 4
	leased.Lease = &client.DeliveryLease{ID: "l", ExpiresAt: whyNow.Add(30 * time.Second), To: 3}
	f.delivery.Partitions, f.delivery.PartitionCount = append(f.delivery.Partitions, leased), 2
	reasons := Explain(f)
	require.Len(t, reasons, 2)
	require.Equal(t, "delayed", reasons[0].Name)
	require.EqualValues(t, 9, reasons[0].Messages)
	require.Equal(t, whyNow.Add(time.Second), *reasons[0].Until)
	require.Equal(t, "leased", reasons[1].Name)
	require.Equal(t, "busy", reasons[1].Partition)
	require.Contains(t, reasons[1].Text, "holds the first 3 in busy until 2031-04-05T06:00:30Z (in 30s)")
}

func TestWhoHasALeaseIsSaidAsFarAsItIsKnown(t *testing.T) {
	t.Parallel()
	f := factsOf(0, 5, lease)
	text := func() string { return Explain(f)[0].Text }
	require.Contains(t, text(), "the broker that granted the lease has stopped")
	f.unasked = []string{"b", "c"}
	require.Contains(t, text(), "could not be queried: b, c")
	consumer := &client.LeaseConsumer{Address: "10.0.0.7:4711"}
	f.delivery.Partitions[0].Lease.Consumer = consumer
	require.Contains(t, text(), "the consumer at 10.0.0.7:4711 holds")
	consumer.ForwardedFor, consumer.Subject, consumer.UserAgent = "192.0.2.1", "billing", "curl/8"
	require.Contains(t, text(), "(forwarded for 192.0.2.1, token subject billing, user agent curl/8) holds")
}
