package e2e_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"text/tabwriter"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
)

// benchWorkers is the number of concurrent requests.
const benchWorkers = 16

// benchSize returns the size for a full run, or with -short that for a smoke test.
func benchSize(full, short int) int {
	if testing.Short() {
		return short
	}
	return full
}

// BenchmarkSQSBatches compares batches of ten over SQS with the same calls over waggle's own API.
func BenchmarkSQSBatches(b *testing.B) {
	broker := benchStartBroker(b)
	own := &benchOwnQueue{client: testkit.NewClient(b, broker.URL), name: "own"}
	standard := benchNewSQSQueue(b, broker.sqs, "standard", "")
	perGroup := benchNewSQSQueue(b, broker.sqs, "per-group", "messageGroup")
	perQueue := benchNewSQSQueue(b, broker.sqs, "per-queue", "queue")

	round := func(samples benchSamples, number, messages int) {
		benchAlternate(
			number,
			func() { broker.measureAll(samples, "own", own, messages) },
			func() { broker.measureAll(samples, "SQS", standard, messages) },
			func() { samples.add("FIFO send, group scope", broker.send(perGroup, messages)) },
			func() { samples.add("FIFO send, queue scope", broker.send(perQueue, messages)) },
		)
	}
	round(benchSamples{}, 0, benchSize(2000, 200)) // warms up

	for b.Loop() {
		samples := benchSamples{}
		for number := range benchSize(7, 2) {
			round(samples, number, benchSize(30_000, 200))
		}

		samples.report(
			b,
			benchRatio{"send-of-own", "SQS send", "own send"},
			benchRatio{"receive-of-own", "SQS receive", "own receive"},
			benchRatio{"delete-of-own", "SQS delete", "own delete"},
			benchRatio{"cycle-of-own", "SQS cycle", "own cycle"},
			benchRatio{"fifo-group-of-own", "FIFO send, group scope", "own send"},
			benchRatio{"fifo-queue-of-own", "FIFO send, queue scope", "own send"},
		)
	}
}

// BenchmarkSQSInFlight compares receives that start with 100,000 messages in flight with those that start with none.
// Each side has its own broker and database, so that only one pays for the memory.
func BenchmarkSQSInFlight(b *testing.B) {
	side := func(name string, held int) func(benchSamples) {
		broker := benchStartBroker(b)
		q := benchNewSQSQueue(b, broker.sqs, "standard", "")
		broker.send(q, held)
		broker.receive(q, held)

		messages := benchSize(10_000, 200)
		return func(samples benchSamples) {
			broker.send(q, messages)
			require.Equal(b, held, q.inFlight(b))

			sample, received := broker.receive(q, messages)
			samples.add("receive, "+name, sample)
			samples.add("delete, "+name, broker.delete(received, messages))
		}
	}
	empty := side("empty", 0)
	loaded := side("loaded", benchSize(100_000, 1000))
	empty(benchSamples{}) // both warm up
	loaded(benchSamples{})

	for b.Loop() {
		samples := benchSamples{}
		for number := range benchSize(11, 2) {
			benchAlternate(number, func() { empty(samples) }, func() { loaded(samples) })
		}

		samples.report(
			b,
			benchRatio{"receive-of-empty", "receive, loaded", "receive, empty"},
			benchRatio{"delete-of-empty", "delete, loaded", "delete, empty"},
		)
	}
}

// benchAlternate runs the sides of a round, in reverse in every other round.
func benchAlternate(round int, sides ...func()) {
	if round%2 == 1 {
		slices.Reverse(sides)
	}
	for _, side := range sides {
		side()
	}
}

// benchBroker is a broker process on a database that syncs its commits.
type benchBroker struct {
	*testkit.Member
	b   *testing.B
	sqs *sdk.Client
}

func benchStartBroker(b *testing.B) *benchBroker {
	member := testkit.StartSQSCluster(b, testkit.DurableDatabase(b).URL, 1)[0]
	return &benchBroker{Member: member, b: b, sqs: sqstest.NewClient(b, member.SQSURL())}
}

// measureAll measures each operation alone, and then all three in turn. It leaves the queue empty.
func (m *benchBroker) measureAll(samples benchSamples, side string, q benchQueue, messages int) {
	samples.add(side+" send", m.send(q, messages))
	sample, received := m.receive(q, messages)
	samples.add(side+" receive", sample)
	samples.add(side+" delete", m.delete(received, messages))
	samples.add(side+" cycle", m.cycle(q, messages))
}

func (m *benchBroker) send(q benchQueue, messages int) benchSample {
	return m.measure(messages, messages/benchBatch, func(ctx context.Context, _ int) error { return q.send(ctx) })
}

func (m *benchBroker) receive(q benchQueue, messages int) (benchSample, []benchReceived) {
	var mu sync.Mutex // guards batches
	var batches []benchReceived
	sample := m.measure(messages, messages/benchBatch, func(ctx context.Context, _ int) error {
		received, err := benchReceiveBatch(ctx, q)
		mu.Lock()
		defer mu.Unlock()
		batches = append(batches, received)
		return err
	})
	return sample, batches
}

func (m *benchBroker) delete(batches []benchReceived, messages int) benchSample {
	return m.measure(messages, len(batches), func(ctx context.Context, i int) error { return batches[i].delete(ctx) })
}

func (m *benchBroker) cycle(q benchQueue, messages int) benchSample {
	return m.measure(messages, messages/benchBatch, func(ctx context.Context, _ int) error {
		if err := q.send(ctx); err != nil {
			return err
		}
		received, err := benchReceiveBatch(ctx, q)
		if err != nil {
			return err
		}
		return received.delete(ctx)
	})
}

// benchReceiveBatch receives until it gets messages. The queue holds whole batches, so fewer than one is an error.
func benchReceiveBatch(ctx context.Context, q benchQueue) (benchReceived, error) {
	for {
		received, err := q.receive(ctx)
		if err != nil || received.messages == benchBatch {
			return received, err
		}
		if received.messages > 0 {
			return received, fmt.Errorf("received only %d messages", received.messages)
		}
	}
}

// measure has the workers make a number of calls, which together handle the messages.
func (m *benchBroker) measure(messages, calls int, call func(ctx context.Context, index int) error) benchSample {
	bounded, cancel := context.WithTimeout(m.b.Context(), 2*testkit.Timeout)
	defer cancel()
	workers, ctx := errgroup.WithContext(bounded)

	brokerBefore, clientBefore := m.cpuSeconds()
	began := time.Now()
	var started atomic.Int64
	for range benchWorkers {
		workers.Go(func() error {
			for i := int(started.Add(1)); i <= calls; i = int(started.Add(1)) {
				if err := call(ctx, i-1); err != nil {
					return err
				}
			}
			return nil
		})
	}
	require.NoError(m.b, workers.Wait())
	elapsed := time.Since(began)
	brokerAfter, clientAfter := m.cpuSeconds()

	return benchSample{
		rate:      float64(messages) / elapsed.Seconds(),
		brokerCPU: (brokerAfter - brokerBefore) * 1e6 / float64(messages),
		clientCPU: (clientAfter - clientBefore) * 1e6 / float64(messages),
	}
}

// cpuSeconds returns the CPU time that the broker and this process have used.
func (m *benchBroker) cpuSeconds() (broker, client float64) {
	var usage syscall.Rusage
	require.NoError(m.b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	used := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	return m.Metric(m.b, "process_cpu_seconds_total"), used.Seconds()
}

// benchSample is one measurement: messages per second, and microseconds of CPU time per message.
type benchSample struct{ rate, brokerCPU, clientCPU float64 }

// benchSamples has the sample of each round, by the name of the case.
type benchSamples map[string][]benchSample

// benchRatio compares the rates of two cases within each round.
type benchRatio struct{ metric, name, baseline string }

func (s benchSamples) add(name string, sample benchSample) { s[name] = append(s[name], sample) }

// report prints a table of medians, and reports each ratio as a metric.
func (s benchSamples) report(b *testing.B, comparisons ...benchRatio) {
	table := "\nCase\tMessages/s\tBroker µs\tClient µs\tBaseline\tMessages/s\tBroker µs\tClient µs\tRatio (range)\n"
	for _, c := range comparisons {
		var ratios []float64
		for round, sample := range s[c.name] {
			ratios = append(ratios, sample.rate/s[c.baseline][round].rate)
		}

		b.ReportMetric(benchMedian(ratios), c.metric)
		table += fmt.Sprintf("%s\t%s\t%.2f (%.2f to %.2f)\n",
			s.columns(c.name), s.columns(c.baseline), benchMedian(ratios), slices.Min(ratios), slices.Max(ratios))
	}

	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	_, err := fmt.Fprint(out, table)
	require.NoError(b, err)
	require.NoError(b, out.Flush())
}

func (s benchSamples) columns(name string) string {
	var rates, brokerCPU, clientCPU []float64
	for _, sample := range s[name] {
		rates = append(rates, sample.rate)
		brokerCPU = append(brokerCPU, sample.brokerCPU)
		clientCPU = append(clientCPU, sample.clientCPU)
	}
	return fmt.Sprintf("%s\t%.0f\t%.1f\t%.1f", name, benchMedian(rates), benchMedian(brokerCPU), benchMedian(clientCPU))
}

func benchMedian(values []float64) float64 {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}
