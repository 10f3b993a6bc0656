package objecttest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/faketime"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

// writer is a broker with its own paths to the bucket and the database, and a ledger's series through it. Large and
// small messages alternate, all writers share one partition, and a failed push is retried with its transaction ID.
type writer struct {
	*broker
	series   ledger.Series
	bucket   *s3test.Proxy
	database *pgtest.Proxy
	failures atomic.Int64
	// stopSeries waits for the last push.
	stopSeries func()

	pushing   sync.Mutex // is held during each push, and guards onlyLarge
	onlyLarge bool
}

// entry is the payload of a writer's message.
type entry struct {
	Writer string
	Number int
	Noise  json.RawMessage
}

// startWriter returns once the writer's uploads are being committed.
func (s *site) startWriter() *writer {
	w := &writer{bucket: s3test.NewProxy(s.t, s.proxy.URL), database: pgtest.NewProxy(s.t, s.database.URL)}
	file := s.writeFile(strings.Replace(s.keys, s.proxy.URL, w.bucket.URL, 1))
	url := s.url
	w.broker = s.startReader("WAGGLE_OBJECT_STORE="+file, "WAGGLE_DATABASE_URL="+w.database.URL())
	s.url = url // commands must not depend on this broker
	w.series = ledger.Series{Name: w.Name, Ordered: true, Write: w.write}

	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.series.Run(ctx) })
	w.stopSeries = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(w.stopSeries)

	s.awaitDirect(w)
	return w
}

func (w *writer) write(ctx context.Context, number int) bool {
	testkit.Pace(150 * time.Millisecond)
	w.pushing.Lock()
	defer w.pushing.Unlock()

	size := 500
	if w.onlyLarge || number%2 == 0 {
		size = largePush
	}
	payload, _ := json.Marshal(entry{Writer: w.Name, Number: number, Noise: randomPayload(size)}) // it never fails
	item := client.Item{Queue: queue, Partition: "a", TransactionID: fmt.Sprint(w.Name, number), Payload: payload}
	for ; ctx.Err() == nil; testkit.BackOff(ctx) {
		if _, err := w.Push(w.t.Context(), []client.Item{item}); err == nil {
			return true
		}
		w.failures.Add(1)
	}
	return false
}

// awaitDirect waits until each writer has committed several more uploads.
func (s *site) awaitDirect(writers ...*writer) {
	s.t.Helper()
	for _, w := range writers {
		s.awaitGrowth(w.broker, objectBytes)
	}
}

func (s *site) awaitGrowth(b *broker, series string) {
	s.t.Helper()
	goal := b.Metric(s.t, series) + 2*largePush
	s.await(series+" grows on "+b.Name, func() bool { return b.Metric(s.t, series) > goal })
}

// interruptCommit calls before between two pushes. It returns when the next push has been uploaded, but cannot reach
// the database until reconnect is called. The result is the last part of the object's name.
func (w *writer) interruptCommit(before func()) string {
	var object atomic.Value
	var uploads float64
	prepare := func() {
		w.pushing.Lock()
		defer w.pushing.Unlock()

		before()
		w.onlyLarge = true
		uploads = w.Metric(w.t, directUploads)
		w.bucket.Inject(s3test.Only(s3test.Put, func(out http.ResponseWriter, r *http.Request, store http.Handler) {
			if holdsBodies(r.URL.Path) && object.CompareAndSwap(nil, path.Base(r.URL.Path)) {
				w.database.Swallow(pgtest.ToServer, true)
			}
			store.ServeHTTP(out, r)
		}))
	}

	prepare()
	testkit.Eventually(w.t, "the upload is complete", func() bool { return w.Metric(w.t, directUploads) > uploads })
	return object.Load().(string)
}

// reconnect discards what the writer has sent since interruptCommit.
func (w *writer) reconnect() {
	w.database.Cut()
	w.database.Swallow(pgtest.ToServer, false)
}

// audit stops the writers once they upload again, and checks their series through a broker with empty caches.
func (s *site) audit(writers ...*writer) {
	s.t.Helper()
	s.awaitDirect(writers...)
	for _, w := range writers {
		w.stopSeries()
	}

	arrived := map[string][]int{}
	for _, m := range s.startReader().receive(client.PopRequest{Group: "audit"}, s.sumOver(queue, "count")) {
		var e entry
		require.NoError(s.t, json.Unmarshal(m.Data, &e))
		arrived[e.Writer] = append(arrived[e.Writer], e.Number)
	}
	require.Len(s.t, arrived, len(writers))
	for _, w := range writers {
		require.Empty(s.t, w.series.Check(arrived[w.Name]))
		s.t.Logf("%s: %d messages, %d failed pushes", w.Name, len(arrived[w.Name]), w.failures.Load())
	}
	s.requireReferences(queue)
	s.run("objects", "verify", "--read")
}

func writerLostBeforeCommit(lose accident) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		s.shortenDeleteDelay()
		s.startDirect()
		victim, survivor := s.startWriter(), s.startWriter()

		orphan := victim.interruptCommit(func() {})
		bringBack := lose(victim.broker)
		victim.reconnect()
		isStored := func() bool { return strings.Contains(strings.Join(s.objects(), " "), orphan) }
		require.True(t, isStored())

		s.expireUploads()
		s.await("the orphan is deleted", func() bool { return !isStored() })
		bringBack()
		s.audit(victim, survivor)
		require.Zero(t, survivor.failures.Load())
	}
}

func directFallsBack(fault s3test.Fault) scenario {
	return func(t *testing.T, endpoint string) {
		s := newSite(t, endpoint)
		s.startDirect()
		writers := []*writer{s.startWriter(), s.startWriter()}
		isReported := func(w *writer) bool {
			return strings.Contains(s.report("objects", "status"), w.Name+" writes to PostgreSQL")
		}

		s.proxy.Inject(fault)
		for _, w := range writers {
			w.Log.Await(t, "WG0978")
			s.awaitGrowth(w.broker, inlineBytes)
			require.EqualValues(t, 1, w.Metric(t, directFallback))
			s.await("the status shows the fallback", func() bool { return isReported(w) })
		}

		s.proxy.Inject(nil)
		s.audit(writers...)
		for _, w := range writers {
			s.await("the status shows no fallback", func() bool { return !isReported(w) })
			require.Zero(t, w.failures.Load())

			// The client retries by itself, so only the broker's count shows that each first attempt succeeded.
			require.EqualValues(t, w.series.Acknowledged(), w.pushRequests())
		}
	}
}

// pushRequests counts the broker's responses to pushes, with any status.
func (b *broker) pushRequests() (total int) {
	for line := range strings.Lines(testkit.Call(b.t, http.MethodGet, b.URL+"/metrics/prometheus", "").Body) {
		if strings.HasPrefix(line, "waggle_http_requests_total") && strings.Contains(line, "push") {
			var count int
			_, err := fmt.Sscan(line[strings.LastIndex(line, " "):], &count)
			require.NoError(b.t, err)
			total += count
		}
	}
	return total
}

// directFailover promotes a standby that lacks the row of an object whose commit is pending.
func directFailover(t *testing.T, endpoint string) {
	primary := pgtest.NewServer(t, nil)
	s := newSite(t, endpoint, pgtest.On(primary))
	standby := pgtest.NewStandby(t, primary)
	leader := s.startDirect()
	w := s.startWriter()

	w.interruptCommit(func() {
		standby.CatchUp()
		standby.Lag()
	})
	leader.Kill()
	s = s.promote(standby)
	s.start()
	other := s.startWriter()

	w.database.Redirect(t, s.database.URL)
	w.reconnect()
	s.audit(w, other)
}

// directRestore restores a dump under running brokers. The ID of an object whose commit is pending goes to another.
func directRestore(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	leader := s.startDirect()
	w := s.startWriter()

	var restore func(*pgtest.Database)
	w.interruptCommit(func() { restore = testkit.Dump(t, s.database) })
	w.database.Cut()
	leader.pushLarge(nil, "a") // the restore takes this back
	restore(s.database)
	s = s.on(s.database)
	other := s.startWriter()

	w.reconnect()
	s.audit(w, other)
}

// directClock steps the database's clock between an upload and its commit, by more than the time that an upload gets
// and the delete delay together. The steps stay below the age at which bodies are tiered.
func directClock(t *testing.T, endpoint string) {
	server := faketime.NewServer(t)
	s := newSite(t, endpoint, pgtest.On(server.Server))
	s.shortenDeleteDelay()
	s.startDirect()
	w, other := s.startWriter(), s.startWriter()

	for _, offset := range []time.Duration{20 * time.Minute, -20 * time.Minute, 0} {
		w.interruptCommit(func() {})
		server.SetClock(t, offset)
		s.awaitDirect(other)
		w.reconnect()
		s.awaitDirect(w)
	}
	s.audit(w, other)
}
