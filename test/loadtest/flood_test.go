package loadtest_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

const (
	// quietGap is the quiet caller's pause between requests.
	quietGap = 10 * time.Millisecond
	// phase is the unit of the measured periods.
	phase = 500 * time.Millisecond
)

var floods = []struct {
	name         string
	flood, quiet func(caller) request
}{
	{"push", caller.push, caller.push},
	{"pop", caller.pop, caller.pop},
	{"transaction", caller.transaction, caller.transaction},
	{"kv", caller.kv, caller.kv},
	{"read", caller.read, caller.read},
	{"mixed", caller.transaction, caller.push},
	{"kafka", caller.produce, caller.produce},
	{"sqs", caller.sqsSend, caller.sqsSend},
	{"large", caller.largePush, caller.push},
}

// BenchmarkFlood compares a quiet caller's median beside a flood with its median alone. The quiet caller is another
// tenant, or another credential of the flooding tenant.
func BenchmarkFlood(b *testing.B) {
	for _, other := range []string{"tenant", "credential"} {
		b.Run(other, func(b *testing.B) {
			busy, quiet := startCallers(b, other == "credential")
			for _, kind := range floods {
				for _, connections := range []int{8, 80, 800} {
					b.Run(fmt.Sprintf("%s/%d", kind.name, connections), func(b *testing.B) {
						measureFlood(b, kind.flood(busy), kind.quiet(quiet), connections)
					})
				}
			}
		})
	}
}

func startCallers(b *testing.B, sameTenant bool) (busy, quiet caller) {
	database := testkit.DurableDatabase(b).URL
	tenant := uuid.NewString()
	busy = caller{key: createKey(b, database, tenant, "busy"), queue: "busy"}
	if !sameTenant {
		tenant = uuid.NewString()
	}
	quiet = caller{key: createKey(b, database, tenant, "quiet"), queue: "quiet"}

	busy.broker = startBroker(b, database, "--api-keys")
	quiet.broker = busy.broker
	busy.prepare(b)
	quiet.prepare(b)
	return busy, quiet
}

func measureFlood(b *testing.B, busy, quiet request, connections int) {
	alone := median(b, quiet, phase)

	f := startFlood(b, busy, connections)
	testkit.Eventually(b, "the flood is served", func() bool { return f.served.Load() > 0 })
	testkit.Pace(phase)
	loneRate := f.rateDuring(func() { testkit.Pace(phase) })

	// What the broker accepted while the flood was alone must be served first.
	for backlog := f.served.Load() + int64(connections); f.served.Load()+f.failed.Load() < backlog; {
		median(b, quiet, phase/2)
	}
	var beside time.Duration
	sharedRate := f.rateDuring(func() { beside = median(b, quiet, 2*phase) })

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(alone.Seconds()*1000, "ms-alone")
	b.ReportMetric(float64(beside)/float64(alone), "slowdown")
	b.ReportMetric(loneRate, "flood/s")
	b.ReportMetric(sharedRate/loneRate, "flood-kept")
	b.ReportMetric(float64(f.failed.Load()), "failures")
}

// median sends the request for the period, and at least five times.
func median(b *testing.B, r request, period time.Duration) time.Duration {
	conn, send := r.connect(b)
	defer func() { _ = conn.Close() }()

	var samples []time.Duration
	for began := time.Now(); time.Since(began) < period || len(samples) < 5; testkit.Pace(quietGap) {
		sent := time.Now()
		require.NoError(b, send())
		samples = append(samples, time.Since(sent))
	}
	slices.Sort(samples)
	return samples[len(samples)/2]
}

// flood repeats a request on many connections until the benchmark ends. A connection stops at its first failure.
type flood struct{ served, failed atomic.Int64 }

func startFlood(b *testing.B, r request, connections int) *flood {
	var senders []func() error
	for range connections {
		conn, send := r.connect(b)
		b.Cleanup(func() { _ = conn.Close() })
		senders = append(senders, send)
	}

	f := &flood{}
	var running sync.WaitGroup
	b.Cleanup(running.Wait)
	for _, send := range senders {
		running.Go(func() {
			for ctx := b.Context(); ctx.Err() == nil; f.served.Add(1) {
				if send() != nil {
					f.failed.Add(1)
					return
				}
			}
		})
	}
	return f
}

func (f *flood) rateDuring(run func()) float64 {
	before, began := f.served.Load(), time.Now()
	run()
	return float64(f.served.Load()-before) / time.Since(began).Seconds()
}
