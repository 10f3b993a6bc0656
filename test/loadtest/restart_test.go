package loadtest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const (
	waitingPolls  = 5000
	checkInterval = 250 * time.Millisecond
)

// BenchmarkRestart kills a broker, and sends 5,000 long polls of known groups as soon as it listens again. It has
// settled when all of them wait, and a group that returns after them has received a message. Idle groups with key
// or message delivery may be loaded later.
func BenchmarkRestart(b *testing.B) {
	for _, delivery := range []string{"partition", "key", "message"} {
		for _, shape := range []fleet{{queues: 5000, groups: 1}, {queues: 10, groups: 500}, {queues: 10, groups: 1}} {
			shape.delivery = delivery
			b.Run(fmt.Sprintf("%s/%dx%d", delivery, shape.queues, shape.groups), shape.restart)
		}
	}
}

// fleet spreads the polls over a number of queues, each with a number of groups.
type fleet struct {
	delivery       string
	queues, groups int
}

func (f fleet) popPath(poll int) string {
	const format = "/api/v1/pop/queue/q%d?consumerGroup=g%d&delivery=%s"
	return fmt.Sprintf(format, poll%f.queues, poll/f.queues%f.groups, f.delivery)
}

func (f fleet) restart(b *testing.B) {
	database := pgtest.New(b, pgtest.Finalized()).URL
	m := startBroker(b, database)
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: waitingPolls}}
	defer web.CloseIdleConnections()

	f.register(b, web, m.URL)
	last := m.URL + "/api/v1/pop/queue/last?wait=true&delivery=" + f.delivery
	testkit.Call(b, http.MethodPost, m.URL+"/api/v1/push", `{"items":[{"queue":"last","payload":1}]}`)

	m.Kill()
	tap := wiretap.New(b, database)
	m.Environ = append(m.Environ, "WAGGLE_DATABASE_URL="+tap.URL())
	m.Restart(b)
	tap.Take()
	began := time.Now()

	var failures atomic.Int64
	var polls sync.WaitGroup
	defer polls.Wait()
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	receive := func(url string) {
		for status := 0; status != http.StatusOK && ctx.Err() == nil; {
			status = get(ctx, web, url)
			if status != http.StatusOK && status != http.StatusNoContent {
				failures.Add(1)
				testkit.BackOff(ctx)
			}
		}
	}
	for poll := range waitingPolls {
		polls.Go(func() { receive(m.URL + f.popPath(poll) + "&wait=true") })
	}
	testkit.EventuallyEvery(b, checkInterval, "all polls wait", func() bool {
		return m.Metric(b, "waggle_broker_parked_pops") >= waitingPolls
	})
	b.ReportMetric(time.Since(began).Seconds(), "s-to-wait")
	receive(last)

	b.ReportMetric(time.Since(began).Seconds(), "s-to-settle")
	if f.delivery != "partition" {
		testkit.EventuallyEvery(b, checkInterval, "all groups are loaded", func() bool {
			return tap.Count("read_head") > f.queues*f.groups
		})
	}
	b.ReportMetric(time.Since(began).Seconds(), "s-to-load")
	b.ReportMetric(float64(failures.Load()), "failures")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(len(tap.Take())), "round-trips")
}

// register creates the queues and groups.
func (f fleet) register(b *testing.B, web *http.Client, url string) {
	var pops errgroup.Group
	pops.SetLimit(32)
	for poll := range f.queues * f.groups {
		pops.Go(func() error {
			if status := get(b.Context(), web, url+f.popPath(poll)); status != http.StatusNoContent {
				return fmt.Errorf("%s: status %d", f.popPath(poll), status)
			}
			return nil
		})
	}
	require.NoError(b, pops.Wait())
}

// get returns the status of the response, or 0 if there is none.
func get(ctx context.Context, web *http.Client, url string) int {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0
	}
	response, err := web.Do(request)
	if err != nil {
		return 0
	}
	_, _ = io.Copy(io.Discard, response.Body)
	_ = response.Body.Close()
	return response.StatusCode
}
