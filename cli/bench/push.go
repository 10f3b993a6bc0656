package bench

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"
)

// pushLoad pushes as fast as brokers answer, one request in flight per connection, or at a pace.
type pushLoad struct {
	// targets are the brokers; each request goes to a random one.
	targets     []target
	queue       string
	prefix      string
	connections int
	// firstWriter is the number of the first connection in marks: loads of one queue must not share any.
	firstWriter int
	batch       int
	partitions  int
	// payload is the size of a payload, payloadBytes when it is 0.
	payload int
	// audits are told what was planned and what was stored.
	audits []*audit
	// rate, when positive, is how many messages are planned a second, from the beginning of run on: an open loop.
	rate float64
	// most, when positive, ends the load after so many messages.
	most int64
	// backlog, when set, holds connections back while too much waits for its consumers.
	backlog *backlog
	// stored, when set, counts every stored message, also outside the span.
	stored *atomic.Int64
}

const (
	failurePause = 10 * time.Millisecond
	// graceAfterSpan is how long a connection may outlive the span it works in.
	graceAfterSpan = 30 * time.Second
	// pushGrace is how long a push may take to be answered when the load has been called off.
	pushGrace = 5 * time.Second
)

var (
	queuedMark    = []byte(`"queued"`)
	bufferedMark  = []byte(`"buffered"`)
	duplicateMark = []byte(`"duplicate"`)
)

// run starts the load; the function it returns waits for its end, which is the end of the span.
func (l *pushLoad) run(ctx context.Context, s span) func() *sample {
	var left atomic.Int64
	left.Store(l.most)
	var plan *pace
	if l.rate > 0 {
		plan = newPace(time.Now(), l.rate/float64(l.batch))
	}
	return gather(l.connections, func(worker int, c *counter) { l.work(ctx, s, worker, c, plan, &left) })
}

func (l *pushLoad) work(ctx context.Context, s span, worker int, c *counter, plan *pace, left *atomic.Int64) {
	random := rand.New(rand.NewPCG(uint64(worker), uint64(s.begin.UnixNano())))
	writer := l.firstWriter + worker
	requests := newTemplate(l.queue, l.prefix, writer, l.batch, l.partitions, cmp.Or(l.payload, payloadBytes), random)
	wires := make([]*wire, len(l.targets))
	for i, target := range l.targets {
		wires[i] = newWire(target, s.end.Add(graceAfterSpan))
		wires[i].grace = pushGrace
		defer wires[i].close()
	}
	for ctx.Err() == nil && l.backlog.admit(ctx, s.end) {
		started, ok := plan.take(ctx, s.end)
		if !ok || l.most > 0 && left.Add(int64(-l.batch)) < 0 {
			return
		}
		partition := random.IntN(l.partitions)
		request, first := requests.fill(partition)
		for _, a := range l.audits {
			a.plan(writer, partition, started)
		}
		if !l.store(ctx, s, wires, request, random, c) {
			l.backlog.release(int64(l.batch))
			continue
		}
		ended := time.Now()
		for _, a := range l.audits {
			a.acknowledged(writer, partition, first, l.batch)
		}
		if l.stored != nil {
			l.stored.Add(int64(l.batch))
		}
		if s.holds(ended) {
			c.done(l.batch, ended.Sub(started))
		}
	}
}

// store sends a request until it is answered as stored: the same one each time, so that brokers know what they have already, and
// with it the planned moment. What an outage delays is so counted as late, not left out.
func (l *pushLoad) store(ctx context.Context, s span, wires []*wire, request []byte, random *rand.Rand, c *counter) bool {
	for repeated := false; ; repeated = true {
		w := pick(wires, random)
		status, body, err := w.do(ctx, request)
		if status == 0 {
			w.failed = time.Now()
			w.spooling = false
		}
		if err == nil {
			err = checkPushed(status, body, l.batch, repeated)
		}
		if err == nil {
			w.spooling = len(wires) > 1 && bytes.Contains(body, bufferedMark)
			return true
		}
		if ctx.Err() == nil {
			c.fail(err)
		}
		sleepUntil(ctx, time.Now().Add(failurePause))
		// One more time would not help, or come too late. A fill that has failed is no fill.
		refused := status >= http.StatusBadRequest && status < http.StatusInternalServerError
		if refused || l.most > 0 || ctx.Err() != nil || time.Now().After(s.end.Add(graceAfterSpan)) {
			c.unanswered += int64(l.batch)
			return false
		}
	}
}

// avoidFor is how long a broker that gave no answer is left alone, as a client with several of them does.
const avoidFor = 5 * time.Second

// pick takes any wire, but prefers those whose broker answers. It stays with a broker that is spooling, because a push
// through another would overtake the spooled messages.
func pick(wires []*wire, random *rand.Rand) *wire {
	for _, w := range wires {
		if w.spooling {
			return w
		}
	}

	first := random.IntN(len(wires))
	for i := range wires {
		if w := wires[(first+i)%len(wires)]; time.Since(w.failed) > avoidFor {
			return w
		}
	}
	return wires[first]
}

// checkPushed wants every item stored: ids are distinct, so that even a duplicate is wrong, unless the push is a repeated one.
func checkPushed(status int, body []byte, batch int, repeated bool) error {
	if status != http.StatusCreated {
		return fmt.Errorf("push: status %d: %.200s", status, body)
	}
	n := bytes.Count(body, queuedMark)
	if n < batch {
		n += bytes.Count(body, bufferedMark)
	}
	if repeated {
		n += bytes.Count(body, duplicateMark)
	}
	if n != batch {
		return fmt.Errorf("push: %d of %d items queued: %.200s", n, batch, body)
	}
	return nil
}
