package spool

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// openBehindProxy starts a broker as a node with a spool does, and stores "first" in the queue "q".
func (f *fixture) openBehindProxy() (*Spool, *pgtest.Proxy) {
	proxy := pgtest.NewProxy(f, f.url)
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(f.Context(), pg.Config{URL: proxy.URL(), MaxConns: 16, Knows: knows})
	require.NoError(f, err)
	f.Cleanup(db.Close)

	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(f, err)
	config := f.config
	config.DB = db
	config.Broker = broker.New(broker.Config{
		DB: db, IDs: ids, Logger: zap.NewNop(), Registerer: prometheus.NewRegistry(), PushesFailFast: true,
	})
	f.Cleanup(config.Broker.Close)

	s, err := Open(f.Context(), config)
	require.NoError(f, err)
	f.Cleanup(s.Close)
	s.Start()

	require.Equal(f, broker.Queued, f.push(s, item("q", `"first"`))[0].Status)
	return s, proxy
}

// startPush returns when the push has its position among the others.
func (f *fixture) startPush(s *Spool, queue, payload string) <-chan broker.PushResult {
	newest := func() any {
		s.arrivals.mu.Lock()
		defer s.arrivals.mu.Unlock()
		return s.arrivals.order.Back()
	}
	before := newest()

	result := make(chan broker.PushResult, 1)
	go func() { result <- f.push(s, item(queue, payload))[0] }()
	require.Eventually(f, func() bool { return len(result) > 0 || newest() != before }, time.Minute, time.Millisecond)
	return result
}

func TestPushesThatWaitForASilentServerAreSpooledOnceAndInOrder(t *testing.T) {
	f := newFixture(t)
	s, proxy := f.openBehindProxy()
	proxy.Blackhole(true)

	// The first push waits in a flush, the next ones in the lane, and the last for the catalog.
	want := []string{`"first"`}
	var results []<-chan broker.PushResult
	for i := range 30 {
		want = append(want, strconv.Itoa(i))
		results = append(results, f.startPush(s, "q", strconv.Itoa(i)))
	}
	results = append(results, f.startPush(s, "new", "1"))

	accepted := broker.Accepted{PushItem: item("q", `"never"`), Tenant: broker.DefaultTenant, ID: uuid.New()}
	err := s.Append(pg.FailFast(t.Context()), broker.AppendRequest{Messages: []broker.Accepted{accepted}})
	require.Equal(t, fault.DatabaseUnreachable, broker.CauseOf(err).Reason, "%v", err)
	require.True(t, s.config.DB.SilentTooLong(), "the silence has ended the wait, not a statement's time limit")
	for _, result := range results {
		require.Equal(t, broker.Buffered, (<-result).Status)
	}

	proxy.Blackhole(false) // delivers what the abandoned connections had sent
	f.replay(s)
	require.Equal(t, want, f.payloads(s, "q"))
	require.Equal(t, []string{"1"}, f.payloads(s, "new"))
}

func TestACommitThatWasSentToASilentServerIsNotSpooled(t *testing.T) {
	f := newFixture(t)
	s, proxy := f.openBehindProxy()

	// The lock holds back the response, while the commit is sent.
	blocker := testkit.ConnectTo(t, f.url)
	testkit.RunSQL(t, blocker, "begin; lock table waggle.segment in share mode")
	sent := make(chan struct{})
	noteSent := sync.OnceFunc(func() { close(sent) })
	proxy.CutOnSync(pgtest.BeforeServer, func(sql string) bool {
		if strings.Contains(sql, "pg_current_xact_id") && strings.Contains(sql, "waggle.segment") {
			noteSent()
		}
		return false
	})
	doubtful := f.startPush(s, "q", `"doubtful"`)
	<-sent
	proxy.Blackhole(true)
	behind := f.startPush(s, "q", `"behind"`)

	require.True(t, (<-doubtful).OutcomeUnknown())
	require.Equal(t, broker.Buffered, (<-behind).Status)
	require.EqualValues(t, 1, s.Status().PendingMessages)

	testkit.RunSQL(t, blocker, "rollback")
	proxy.Blackhole(false)
	f.replay(s)
	require.Contains(t,
		[]string{`"first" "doubtful" "behind"`, `"first" "behind"`}, strings.Join(f.payloads(s, "q"), " "))
}

func TestAPushThatWaitsForALockIsNotSpooled(t *testing.T) {
	longtest.Require(t)
	f := newFixture(t)
	s, _ := f.openBehindProxy()

	blocker := testkit.ConnectTo(t, f.url)
	testkit.RunSQL(t, blocker, "begin; select from waggle.partition for update")
	result := f.startPush(s, "q", "1")
	_, err := blocker.Exec(context.Background(), "select pg_sleep(7); rollback")
	require.NoError(t, err)

	require.Equal(t, broker.Queued, (<-result).Status)
}

func TestAPushWaitsForEarlierOnesButNotForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var all arrivals
		first, second, third := all.join(), all.join(), all.join()
		began := time.Now()

		time.AfterFunc(arrivalTimeout/4, second.leave)
		time.AfterFunc(arrivalTimeout/2, first.leave)
		third.awaitEarlier()
		require.Equal(t, arrivalTimeout/2, time.Since(began))

		began = time.Now()
		all.join().awaitEarlier()
		require.Equal(t, arrivalTimeout, time.Since(began), "the third never leaves")
	})
}

// Goroutines often wake in order by chance, so the tests above cannot show that the spool enforces it.
func TestAPushIsSpooledBehindEarlierOnesDuringAnOutage(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	s.stop() // its probe would end the outage
	s.running.Wait()
	s.noteOutage(fault.DatabaseUnreachable)

	earlier, later := s.arrivals.join(), s.arrivals.join()
	defer earlier.leave()
	message := broker.Accepted{PushItem: item("q", "1"), Tenant: broker.DefaultTenant, ID: uuid.New()}
	began := time.Now()
	require.NoError(t, s.writeInOrder(later, []broker.Accepted{message}))

	require.GreaterOrEqual(t, time.Since(began), arrivalTimeout, "it waits for as long as it may")
}
