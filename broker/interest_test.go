package broker

import (
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
)

// told gathers what a broker says that it is interested in.
type told struct {
	mu     sync.Mutex
	queues map[string]int
}

func (i *told) interested(tenant uuid.UUID, queue string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if tenant == DefaultTenant {
		i.queues[queue]++
	}
}

func (i *told) times(queue string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.queues[queue]
}

func TestABrokerSaysWhichWakesItWants(t *testing.T) {
	t.Parallel()
	heard := &told{queues: map[string]int{}}
	tb := newBundle(t, 1, func(c *Config) { c.Interested = heard.interested })
	b := tb.brokers[0]
	each := func() (queues []string) {
		b.EachInterest(func(tenant uuid.UUID, queue string) {
			require.Equal(t, DefaultTenant, tenant)
			queues = append(queues, queue)
		})
		return queues
	}
	tb.push(b, "pushed", "p", 0, 1)
	require.Empty(t, each(), "a push needs no wakes")
	require.Zero(t, heard.times("pushed"))

	tb.pop(b, request("popped"))
	require.Equal(t, 1, heard.times("popped"))
	require.Equal(t, []string{"popped"}, each())
	tb.pop(b, request("popped"))
	require.Equal(t, 1, heard.times("popped"), "it was said before")

	pinned := request("missing")
	pinned.Pinned, pinned.Partition = true, "p"
	parked := tb.park(b, pinned)
	require.Eventually(t, func() bool { return heard.times("missing") == 1 }, 30*time.Second, time.Millisecond)
	require.Eventually(t, func() bool { return len(each()) == 2 }, 30*time.Second, time.Millisecond)
	tb.push(b, "missing", "p", 0, 1)
	require.NotNil(t, <-parked)

	require.Zero(t, heard.times("read"))
	tb.fetch(b, FetchRequest{
		Tenant: DefaultTenant, MaxWait: 50 * time.Millisecond, MinBytes: 1,
		Entries: []FetchEntry{{Queue: "read", Partition: "p", MaxBytes: 1000}},
	})
	require.NotZero(t, heard.times("read"))

	b.dispatcher.Reset()
	require.Empty(t, each())
}

// A lease that another broker releases before it knows that somebody is interested here is not left to its recheck.
func TestAnAnnouncedInterestTriesLeasesAgain(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	tb.retime = func(timing timings) { timing.dispatch.LeaseRetry, timing.dispatch.YoungSetAge = longWait, longWait }
	a, b := tb.add(), tb.add()
	tb.stopPeriodicPolls(b)
	tb.push(a, "q", "p", 0, 2)
	first := request("q")
	first.Batch = 1
	taken := tb.pop(a, first)
	parked := tb.park(b, request("q"))
	tb.await("the lease to be seen", func() bool { return b.dispatcher.Stats().Leased == 1 })
	tb.ackAll(a, "", taken)
	b.InterestAnnounced()
	require.NotNil(t, <-parked)
}
