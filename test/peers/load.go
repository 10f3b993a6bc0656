package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// fetch is how many messages a consumer may be given at a time, however they were published.
	fetch = 200
	// rest is how long a consumer that was given fewer waits before it looks again, wherever that makes a message cheaper.
	rest = 20 * time.Millisecond
	// backlog is how much may be unconsumed: beyond it producers wait.
	backlog = 20_000
	warmUp  = time.Second
	// patience is how long the consumers may make no progress on what is left at the end.
	patience = 60 * time.Second
)

// producers is how many publish at once: whoever publishes one message at a time is one of many.
func (w work) producers() int {
	if w.batch == 1 {
		return 64
	}
	return 16
}

// queues is how many a system without partitions hashes the keys onto. Each has one consumer, which keeps their order.
func (w work) queues() int { return min(max(w.keys, 1), 16) }

// keysOf are the keys of a producer. Each has its own, so that there is an order to be kept.
func (w work) keysOf(producer int) []int {
	keys := []int{producer}
	for key := producer + w.producers(); key < w.keys; key += w.producers() {
		keys = append(keys, key)
	}
	return keys
}

// single is one measurement.
type single struct {
	rate float64
	// cpu is the processor time of one message in microseconds, all processes together, and servers that of all but this one.
	cpu, servers float64
	// publish is how long a call took to publish, delivery how long a message took from the beginning of that call to its consumer.
	publish, delivery percentiles
	// lost, doubled and disordered count messages.
	lost, doubled, disordered int64
}

// percentiles are in milliseconds.
type percentiles struct{ p50, p99 float64 }

func (p percentiles) String() string { return fmt.Sprintf("%.1f / %.1f ms", p.p50, p.p99) }

func percentilesOf(spans []time.Duration) percentiles {
	if len(spans) == 0 {
		return percentiles{}
	}
	slices.Sort(spans)
	at := func(share float64) float64 { return spans[int(share*float64(len(spans)-1))].Seconds() * 1000 }
	return percentiles{at(0.5), at(0.99)}
}

func (s single) String() string {
	return fmt.Sprintf("%8.0f messages/s, %7.1f us CPU per message (%.1f excluding clients), publish %v, delivery %v, lost %d, duplicated %d, out of order %d",
		s.rate, s.cpu, s.servers, s.publish, s.delivery, s.lost, s.doubled, s.disordered)
}

// measure publishes and consumes at once, closed loop, and counts for one span.
func measure(ctx context.Context, s system, w work, side time.Duration) (got single, err error) {
	t, err := s.topic(ctx, w)
	if err != nil {
		return got, err
	}
	defer t.close()
	l := &ledger{last: make([]int64, max(w.keys, w.producers()))}
	consuming, stopConsuming := context.WithCancel(ctx)
	defer stopConsuming()
	publishing, stopPublishing := context.WithCancel(ctx)
	defer stopPublishing()
	failures := make(chan error, w.producers()+s.consumers(w))
	var consumed, published, warming sync.WaitGroup
	for worker := range s.consumers(w) {
		consumed.Go(func() {
			if err := t.consume(consuming, worker, l.consume); err != nil && consuming.Err() == nil {
				failures <- fmt.Errorf("consume: %w", err)
			}
		})
	}
	for worker := range w.producers() {
		publish, err := t.producer(ctx)
		if err != nil {
			return got, err
		}
		warming.Add(1)
		published.Go(func() {
			if err := produce(publishing, l, w, worker, publish, sync.OnceFunc(warming.Done)); err != nil && publishing.Err() == nil {
				failures <- fmt.Errorf("publish: %w", err)
			}
		})
	}
	warming.Wait()
	sleep(ctx, warmUp)
	got = l.watch(ctx, s.pids(), side)
	stopPublishing()
	published.Wait()
	l.awaitBacklog(ctx, failures)
	stopConsuming()
	consumed.Wait()
	select {
	case err := <-failures:
		return got, err
	default:
	}
	if got.rate == 0 {
		return got, errors.New("no messages were delivered")
	}
	if l.foreign > 0 {
		return got, fmt.Errorf("%d payloads differ from what was published", l.foreign)
	}
	got.lost, got.doubled, got.disordered = l.published.Load()-l.consumed.Load(), l.doubled, l.disordered
	return got, ctx.Err()
}

// awaitBacklog returns when everything is consumed, the consumers stall or fail, or the context ends.
func (l *ledger) awaitBacklog(ctx context.Context, failures <-chan error) {
	progressed := time.Now()
	for ctx.Err() == nil && len(failures) == 0 && time.Since(progressed) < patience {
		before := l.consumed.Load()
		if before >= l.published.Load() {
			return
		}

		sleep(ctx, 10*time.Millisecond)
		if l.consumed.Load() > before {
			progressed = time.Now()
		}
	}
}

// watch measures what happens from now on.
func (l *ledger) watch(ctx context.Context, pids []int, side time.Duration) (got single) {
	l.time(true)
	published, consumed, own, servers := l.published.Load(), l.consumed.Load(), ownTime(), processesTime(pids)
	began := time.Now()
	sleep(ctx, side)
	took := time.Since(began)
	published, consumed = l.published.Load()-published, l.consumed.Load()-consumed
	ownSpent, serversSpent := ownTime()-own, processesTime(pids)-servers
	l.time(false)
	if consumed == 0 {
		return got
	}
	got.rate = float64(consumed) / took.Seconds()
	// Whoever falls behind is not charged for publishing what was not consumed yet: each counts for half a message.
	messages := float64(published+consumed) / 2
	got.servers = float64(serversSpent.Microseconds()) / messages
	got.cpu = float64((ownSpent + serversSpent).Microseconds()) / messages
	got.publish, got.delivery = percentilesOf(l.publish), percentilesOf(l.delivery)
	return got
}

// produce publishes until the context ends. It calls warm when it has used each of its keys: what a system does with a new one, it does
// once, and that is not measured.
func produce(ctx context.Context, l *ledger, w work, worker int, publish func(context.Context, []message) error, warm func()) error {
	defer warm()
	random := rand.New(rand.NewPCG(uint64(worker), 1))
	keys := w.keysOf(worker)
	unused := keys
	for ctx.Err() == nil {
		if l.published.Load()-l.consumed.Load() > backlog {
			sleep(ctx, 10*time.Millisecond)
			continue
		}
		batch := make([]message, w.batch)
		first := l.numbers.Add(int64(w.batch)) - int64(w.batch)
		began := time.Now()
		for i := range batch {
			key := keys[random.IntN(len(keys))]
			if len(unused) > 0 {
				key, unused = unused[0], unused[1:]
			}
			batch[i] = message{key, newPayload(random, stamp{first + int64(i), key, began})}
			if w.keys == 1 {
				batch[i].key = 0
			}
		}
		// What is being published when the time is over is published: it counts.
		if err := publish(context.WithoutCancel(ctx), batch); err != nil {
			return err
		}
		l.publishedIn(time.Since(began), w.batch)
		if len(unused) == 0 {
			warm()
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
