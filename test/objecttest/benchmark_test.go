package objecttest

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/pg/pgtest"
)

var (
	scale    = flag.Float64("scale", 1, "factor for the benchmarks' amounts of data")
	useMock  = flag.Bool("mock", false, "measure with the mock instead of SeaweedFS")
	baseline = flag.String("baseline", "", "the build that BenchmarkDatabaseQueue compares with; default: this one")
)

const (
	bucketDelay = 50 * time.Millisecond
	// idleWindow holds several passes of each job.
	idleWindow = 7 * time.Second
)

func newBenchmarkSite(b *testing.B) *site {
	b.ReportMetric(0, "ns/op")
	if *useMock {
		return newSiteOn(b, s3test.NewFake(b).URL, testkit.DurableDatabase(b))
	}
	return newSiteOn(b, s3test.StartSeaweed(b).URL, testkit.DurableDatabase(b))
}

// BenchmarkPush compares the median push before tiering, and while the same broker uploads to a slow bucket.
// Target: added-ms at most 5.
func BenchmarkPush(b *testing.B) {
	s := newBenchmarkSite(b)
	s.proxy.Inject(s3test.Delay(bucketDelay))
	leader := s.start()
	medianPush := func(name string, isDone func() bool) float64 {
		var samples []float64
		for len(samples) < scaled(3000) || !isDone() {
			items := batchOf(name, "a", 1)
			began := time.Now()
			_, err := leader.Push(b.Context(), items)
			samples = append(samples, time.Since(began).Seconds()*1000)
			require.NoError(b, err)
		}
		return median(samples)
	}

	plain := medianPush("plain", func() bool { return true })
	s.tier(queue)
	var withTiering float64
	for range 2 { // the first round lasts until tiering has begun
		uploads := s.proxy.Requests(s3test.Put)
		withTiering = medianPush(queue, func() bool { return s.proxy.Requests(s3test.Put) >= uploads+2 })
	}
	require.Positive(b, s.number(references))

	b.ReportMetric(plain, "database-ms")
	b.ReportMetric(withTiering-plain, "added-ms")
	b.ReportMetric(withTiering/plain, "tiered/database")
}

// BenchmarkColdPop pops 100 tiered segments of one message. Target: at most 3 requests.
func BenchmarkColdPop(b *testing.B) {
	s := newBenchmarkSite(b)
	leader := s.start()
	s.tier(queue)
	for range 100 {
		_, err := leader.Push(b.Context(), batchOf(queue, "a", 1))
		require.NoError(b, err)
	}
	s.awaitTiered()

	reader := s.startReader()
	s.proxy.Inject(s3test.Delay(bucketDelay))
	began := time.Now()
	answer, err := reader.Pop(b.Context(), client.PopRequest{Queue: queue, Batch: 100})
	require.NoError(b, err)
	b.ReportMetric(time.Since(began).Seconds()*1000, "ms")
	require.Len(b, answer.Messages, 100)
	b.ReportMetric(reader.Metric(b, downloads), "requests")
}

// BenchmarkConsumer has one consumer read equal histories from PostgreSQL and from the bucket, in turns and each time
// through a new broker. Targets: tiered/database at least 0.8 at 0 ms, and 0.5 at 50 ms.
func BenchmarkConsumer(b *testing.B) {
	s := newBenchmarkSite(b)
	leader := s.start()
	count := leader.fill(queue, scaled(1000))
	s.tier(queue)
	s.awaitTiered()
	leader.fill("plain", scaled(1000))
	leader.stop()
	s.database.Administer(b, "checkpoint")
	s.proxy.Inject(s3test.Delay(bucketDelay))

	for _, mode := range []string{"partition", "message", "kafka"} {
		coldRate := func(name, file string) float64 {
			reader := s.startReader("WAGGLE_OBJECT_STORE=" + file)
			defer reader.stop()
			return reader.drainRate(name, mode, count, func() {})
		}

		var plain, direct, delayed []float64
		for round := range 3 {
			plain = append(plain, coldRate("plain", s.directFile))
			direct = append(direct, coldRate(queue, s.directFile)/plain[round])
			delayed = append(delayed, coldRate(queue, s.file)/plain[round])
		}
		b.Run(mode, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(plain), "database-msg/s")
			b.ReportMetric(median(direct), "tiered/database@0ms")
			b.ReportMetric(median(delayed), "tiered/database@50ms")
		})
	}
}

// BenchmarkSpace compares the tables and indexes before and after tiering, without dead rows, and then counts the
// segment rows that idle passes read. Targets: at most 5% left, and no such row.
func BenchmarkSpace(b *testing.B) {
	s := newBenchmarkSite(b)
	leader := s.start()
	liveBytes := func() float64 {
		testkit.RunSQL(b, s.conn, "vacuum full waggle.segment, waggle.object")
		const query = "select pg_total_relation_size('waggle.segment') + pg_total_relation_size('waggle.object')"
		return float64(s.number(query))
	}

	leader.fill(queue, scaled(500))
	before := liveBytes()
	s.tier(queue)
	s.awaitTiered()
	b.ReportMetric(100*liveBytes()/before, "%-left-in-PostgreSQL")

	s.run("leader", "disable", "retention")
	s.run("leader", "disable", "statistics")
	earlier := s.segmentRowsRead(leader)
	leader = s.start()
	testkit.Pace(idleWindow)
	b.ReportMetric(float64(s.segmentRowsRead(leader)-earlier), "idle-rows-read")
}

// segmentRowsRead stops the only broker, because sessions report their statistics when they end.
func (s *site) segmentRowsRead(only *broker) int {
	only.stop()
	s.awaitNone("select count(*) from pg_stat_activity where application_name like 'waggle%'")
	testkit.RunSQL(s.t, s.conn, "select pg_stat_force_next_flush()")
	return s.number("select seq_tup_read + idx_tup_fetch from pg_stat_user_tables where relname = 'segment'")
}

// BenchmarkHistory reads a history that fills the segment cache and the object cache, and then one ten times as long.
// Targets: at most 100 uploads/GiB, and object-MiB at most 256 for both.
func BenchmarkHistory(b *testing.B) {
	const limit = "WAGGLE_OBJECT_MEMORY_BYTES=268435456"
	s := newBenchmarkSite(b)
	s.file = s.directFile
	leader := s.start(limit)
	s.tier(queue)

	var count, filled int
	var resident []float64
	for _, times := range []int{1, 10} {
		var moving, reading peakMemory
		for ; filled < times; filled++ {
			count += leader.fill(queue, scaled(1800))
			moving.sample(leader)
		}
		s.await("all bodies have moved", func() bool {
			moving.sample(leader)
			return s.number(untieredBodies) == 0
		})

		reader := s.startReader(limit)
		reader.drainRate(queue, "partition", count, func() { reading.sample(reader) })
		reader.stop()

		b.ReportMetric(max(moving.objects, reading.objects), fmt.Sprintf("object-MiB@%dx", times))
		b.ReportMetric(reading.segments, fmt.Sprintf("segment-cache-MiB@%dx", times))
		b.ReportMetric(reading.resident, fmt.Sprintf("reader-resident-MiB@%dx", times))
		b.ReportMetric(moving.resident, fmt.Sprintf("leader-resident-MiB@%dx", times))
		resident = append(resident, reading.resident)
	}

	gibibytes := leader.Metric(b, "waggle_object_uploaded_bytes_total") / (1 << 30)
	b.ReportMetric(gibibytes, "GiB")
	b.ReportMetric(leader.Metric(b, "waggle_object_uploads_total")/gibibytes, "uploads/GiB")
	b.ReportMetric(resident[1]/resident[0], "reader-resident-10x/1x")
}

// BenchmarkDatabaseQueue compares the rates of an ordinary queue on a broker with a store, and on the baseline build
// without one. Target: at least 0.97.
func BenchmarkDatabaseQueue(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	endpoint := s3test.NewFake(b).URL
	server := pgtest.On(pgtest.NewServer(b, nil))
	brokers := []*broker{
		newSiteOn(b, endpoint, pgtest.New(b, server, pgtest.Empty())).startBuild(*baseline),
		newSiteOn(b, endpoint, pgtest.New(b, server, pgtest.Empty())).start(),
	}

	var pushes, pops []float64
	for round := range 21 {
		name := fmt.Sprint("plain-", round)
		var pushRate, popRate [2]float64
		for _, i := range []int{round % 2, 1 - round%2} {
			began := time.Now()
			count := brokers[i].fill(name, scaled(150))
			pushRate[i] = float64(count) / time.Since(began).Seconds()
			popRate[i] = brokers[i].drainRate(name, "partition", count, func() {})
		}
		pushes = append(pushes, pushRate[1]/pushRate[0])
		pops = append(pops, popRate[1]/popRate[0])
	}
	b.ReportMetric(median(pushes), "push/baseline")
	b.ReportMetric(median(pops), "pop/baseline")
}
