package bench

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// sample is what one side measured.
type sample struct {
	// rate is messages a second.
	rate     float64
	messages int64
	// beside is how many others were pushed meanwhile, which share the cost.
	beside int64
	// latencies are in microseconds: of a request, or for wake from the planned push to the answer.
	latencies *hdrhistogram.Histogram
	cost      cost
	failed    int64
	failure   error
	// unanswered messages were pushed, and nobody knows whether they are stored.
	unanswered int64
	tally      *Tally
	// parts are the latencies by the part of the span in which a message was planned; of open loops only.
	parts [heldParts]*hdrhistogram.Histogram
	// mixed holds the parts of the side of that name, by theirs.
	mixed map[string]*sample
	// standing is set for the side of that name.
	standing *standing
}

func (s *sample) quantile(q float64) float64 {
	return float64(s.latencies.ValueAtQuantile(q)) / 1000
}

// maxLatency bounds the histograms; slower requests count as this slow.
const maxLatency = maxOvertime

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, maxLatency.Microseconds(), 2)
}

// counter is one worker's share of a sample. Only its worker writes it, until the worker has ended.
type counter struct {
	messages  int64
	latencies *hdrhistogram.Histogram
	parts     [heldParts]*hdrhistogram.Histogram
	failed    int64
	failure   error
	// unanswered is as in sample.
	unanswered int64
}

func newCounter() *counter { return &counter{latencies: newHistogram()} }

// inPart records a latency of an open loop.
func (c *counter) inPart(part int, took time.Duration) {
	if c.parts[part] == nil {
		c.parts[part] = newHistogram()
	}
	micros := min(max(took, time.Microsecond), maxLatency).Microseconds()
	_ = c.parts[part].RecordValue(micros) // cannot be out of range
	_ = c.latencies.RecordValue(micros)
}

func (c *counter) done(messages int, took time.Duration) {
	c.messages += int64(messages)
	_ = c.latencies.RecordValue(min(max(took, time.Microsecond), maxLatency).Microseconds()) // cannot be out of range
}

func (c *counter) fail(err error) {
	c.failed++
	if c.failure == nil {
		c.failure = err
	}
}

// gather runs one goroutine per counter and returns their sum once all have ended.
func gather(workers int, work func(worker int, c *counter)) func() *sample {
	counters := make([]*counter, workers)
	var running sync.WaitGroup
	for i := range counters {
		counters[i] = newCounter()
		running.Go(func() { work(i, counters[i]) })
	}
	return func() *sample {
		running.Wait()
		sum := &sample{latencies: newHistogram()}
		for _, c := range counters {
			sum.merge(&sample{
				messages: c.messages, failed: c.failed, failure: c.failure, unanswered: c.unanswered, latencies: c.latencies, parts: c.parts,
			})
		}
		return sum
	}
}

// merge adds what another load of the same side has measured.
func (s *sample) merge(o *sample) {
	s.messages += o.messages
	s.failed += o.failed
	s.unanswered += o.unanswered
	if s.failure == nil {
		s.failure = o.failure
	}
	s.latencies.Merge(o.latencies)
	for i, part := range o.parts {
		if part == nil {
			continue
		}
		if s.parts[i] == nil {
			s.parts[i] = newHistogram()
		}
		s.parts[i].Merge(part)
	}
}

// span is the time that counts. Work goes on before it, to warm up, and what ends after it is not counted.
type span struct {
	begin, end time.Time
}

func (s span) holds(t time.Time) bool { return !t.Before(s.begin) && t.Before(s.end) }
