package broker

import (
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// A wake, or a poll for recent writes, can name one partition before the broker has listed the others.
func TestTheFirstFairPopWaitsForTheListOfPartitions(t *testing.T) {
	j := newJobs(t, PerMessage, 1)
	j.configure(ConfigureGroupRequest{Fair: new(true)})
	for _, partition := range []string{"a", "b", "c"} {
		j.sendTo(partition, "--------")
	}

	// The list arrives only after a claim has begun with what is known.
	claimed := make(chan struct{})
	releaseList := sync.OnceFunc(func() { close(claimed) })
	defer releaseList()
	proxy := pgtest.NewProxy(t, j.database.URL)
	proxy.Tap(func(sent pgtest.Sent) {
		switch {
		case strings.HasPrefix(sent.SQL, "-- ReadyPage:"):
			<-claimed
		case strings.HasPrefix(sent.SQL, "-- Lock, ReadPositions:"):
			releaseList()
		}
	})
	b := j.addAt(proxy.URL())
	b.timing.dispatch.FirstPageWait = hangLimit
	j.stopPeriodicPolls(b)

	req := j.request(6)
	waiting := j.park(b, req)
	b.HandleWake(&req.Tenant, "jobs", "c")
	require.Equal(t, numbered(0, 1, 8, 9, 16, 17), payloads(<-waiting))
}
