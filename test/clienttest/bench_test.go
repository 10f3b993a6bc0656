package clienttest_test

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	. "waggle/test/clienttest"
)

var benchmarkJobs = flag.Int("jobs", 20_000, "jobs or messages in each run of a benchmark")

const benchmarkConcurrency = 200

// benchmarkPadding brings a payload to about 200 bytes.
var benchmarkPadding = strings.Repeat("x", 170)

// BenchmarkWorkers drains a backlog with key delivery, from the first handler call until the broker has completed the
// last job. Each run has a fixed size, so use -benchtime 1x.
func BenchmarkWorkers(b *testing.B) {
	requireClients(b)
	b.Run("100ms", func(b *testing.B) { benchmarkSubjects(b, func(b *testing.B, q *queue) { drain(b, q, 100) }) })
	b.Run("instant", func(b *testing.B) { benchmarkSubjects(b, func(b *testing.B, q *queue) { drain(b, q, 0) }) })
}

// BenchmarkProducers runs concurrent senders that each wait for their confirmation. Use -benchtime 1x.
func BenchmarkProducers(b *testing.B) {
	requireClients(b)
	benchmarkSubjects(b, produce)
}

// benchmarkSubjects gives each subject a new database and one broker.
func benchmarkSubjects(b *testing.B, measure func(b *testing.B, q *queue)) {
	for _, s := range subjects {
		b.Run(s.name, func(b *testing.B) {
			brokers := testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 1)
			measure(b, newQueue(b, s, brokers))
			b.ReportMetric(0, "ns/op")
		})
	}
}

func drain(b *testing.B, q *queue, handlerMs int) {
	const perKey = 10
	plan := Plan{Padding: benchmarkPadding}
	if handlerMs > 0 {
		plan.Runs = []Run{{SleepMs: handlerMs}}
	}
	jobs, _ := backlog(max(1, *benchmarkJobs/perKey), perKey, plan)
	for batch := range slices.Chunk(jobs, 1000) {
		q.push(batch...)
	}

	options := q.options(&Worker{Concurrency: benchmarkConcurrency})
	options.Measure = len(jobs)
	worker := q.subject.start(b, options)
	first := worker.await(1, First)[0]
	worker.await(1, Last)
	q.awaitSettled()
	seconds := (nowMs() - first.At) / 1000
	worker.stop()

	stopped := worker.await(1, Stopped)[0]
	require.Equal(b, len(jobs), stopped.N, "handler calls")
	require.Empty(b, q.deadLetters())

	rate := float64(len(jobs)) / seconds
	b.ReportMetric(rate, "jobs/s")
	b.ReportMetric((stopped.CPUMs-first.CPUMs)*1000/float64(len(jobs)), "cpu-µs/job")
	if handlerMs > 0 {
		limit := float64(benchmarkConcurrency * 1000 / handlerMs)
		b.ReportMetric(rate/limit, "of-limit")
	}
}

func produce(b *testing.B, q *queue) {
	perSender := max(1, *benchmarkJobs/benchmarkConcurrency)
	options := q.options(nil)
	options.Measure = perSender * benchmarkConcurrency

	producer := q.subject.start(b, options)
	producer.do(Command{Load: &Load{Senders: benchmarkConcurrency, To: perSender, Padding: benchmarkPadding}})
	loaded := producer.await(1, Loaded)[0]
	first := producer.await(1, First)[0]
	producer.finish()

	stored := q.storedNumbers()
	require.Len(b, stored, benchmarkConcurrency)
	for key, numbers := range stored {
		require.Len(b, numbers, perSender, key)
		require.IsIncreasing(b, numbers, key)
	}

	messages := float64(options.Measure)
	b.ReportMetric(messages*1000/(loaded.At-first.At), "messages/s")
	b.ReportMetric((loaded.CPUMs-first.CPUMs)*1000/messages, "cpu-µs/message")
}
