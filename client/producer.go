package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"time"

	"waggle/internal/lib/retry"
)

const (
	// batchBytes ends a shared request. A single larger send is not split.
	batchBytes  = 1 << 20
	sendTimeout = time.Minute
)

// producer keeps one request in flight, which orders the messages. Sends that arrive meanwhile form the next request.
type producer struct {
	client *Client
	queue  string
	// delayed is set if all items have a delay, and otherwise none has. Delayed items are never spooled.
	delayed bool
	// spooled belongs to the flushing goroutine.
	spooled spooled

	// reading guards what follows, and the items of the sends that have been taken. The flushing goroutine holds it
	// except while it waits for an HTTP response or a retry.
	reading sync.Mutex
	// attempted are the sends of the running attempt, and items are all their items.
	attempted []*send
	items     []Item
	// needsIDs is set if one of these sends has a receipt.
	needsIDs bool

	mu       sync.Mutex // guards what follows
	waiting  []*send
	flushing bool
}

type send struct {
	ctx      context.Context
	deadline time.Time
	// items are those not yet stored. unknown is set once an attempt may have stored them.
	items   []Item
	unknown bool
	// ignored is ErrDelayIgnored once a broker has stored an item without its delay.
	ignored error
	done    chan error
	// receipt is nil unless the caller needs one.
	receipt *receipt
}

// receipt says how the only item of a send was stored. It may be read once the send has succeeded.
type receipt struct {
	item   Item
	result PushResult
}

func sizeOf(items []Item) (n int) {
	for i := range items {
		n += 128 + len(items[i].Payload) + len(items[i].Key)
		n += len(items[i].Bytes) + items[i].Wire.Size()
		for name, value := range items[i].Headers {
			n += len(name) + len(value)
		}
	}
	return n
}

func (p *producer) send(ctx context.Context, items []Item, stored *receipt) error {
	if len(items) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}

	// An embedded broker reads the items at any time during its push, so they cannot be replaced later.
	isEmbedded := p.client.config.Direct != nil
	if isEmbedded && ctx.Done() != nil {
		detachAll(items)
	}

	s := &send{ctx: ctx, deadline: time.Now().Add(sendTimeout), items: items, done: make(chan error, 1)}
	s.receipt = stored
	p.mu.Lock()
	if p.waiting = append(p.waiting, s); !p.flushing {
		p.flushing = true
		go p.flush()
	}
	p.mu.Unlock()
	select {
	case err := <-s.done:
		return err
	case <-ctx.Done():
	}

	if p.withdraw(s) {
		return ctx.Err()
	}
	if !isEmbedded {
		p.abandon(s)
	}
	return fmt.Errorf("%w: %w", ErrOutcomeUnknown, ctx.Err())
}

// withdraw removes a send unless it has been taken, and reports whether it did.
func (p *producer) withdraw(s *send) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	at := slices.Index(p.waiting, s)
	if at < 0 {
		return false
	}
	p.waiting = slices.Delete(p.waiting, at, at+1)
	return true
}

// abandon lets the caller of a send that has been taken return. The items may still be encoded again, so they get
// memory of their own. A send that runs to its end needs no such copy.
func (p *producer) abandon(s *send) {
	p.reading.Lock()
	defer p.reading.Unlock()

	detachAll(s.items)
	offset := 0
	for _, other := range p.attempted {
		if other == s {
			copy(p.items[offset:], s.items)
		}
		offset += len(other.items)
	}
}

func (p *producer) flush() {
	for batch := p.take(); len(batch) > 0; batch = p.take() {
		p.reading.Lock()
		partition := strconv.Itoa(rand.IntN(spreadPartitions))
		for _, s := range batch {
			for i := range s.items {
				if item := &s.items[i]; !item.hasKey() && item.Partition == "" {
					item.Partition = partition
				}
			}
		}
		p.deliver(batch)
		p.reading.Unlock()
	}
}

func (p *producer) take() (batch []*send) {
	runtime.Gosched() // lets the senders of the last request join the next
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for size := 0; n < len(p.waiting) && size < batchBytes; n++ {
		size += sizeOf(p.waiting[n].items)
	}
	batch, p.flushing = slices.Clone(p.waiting[:n]), n > 0
	p.waiting = slices.Delete(p.waiting, 0, n)
	return batch
}

// deliver retries until every send has a result. After a permanent error it sends them one by one, so that only the cause fails.
func (p *producer) deliver(batch []*send) {
	backoff := retry.Policy{Initial: 20 * time.Millisecond, Max: time.Second, Jitter: 0.3}.Start()
	for len(batch) > 0 {
		shared := len(batch) > 1
		err := p.attempt(batch)
		permanent := !errors.Is(err, ErrUnavailable)
		final := permanent && (!shared || errors.Is(err, ErrOrderLost))
		batch = slices.DeleteFunc(batch, func(s *send) bool { return s.settle(err, final) })
		if permanent {
			for i := range batch {
				p.deliver(batch[i : i+1])
			}
			return
		}

		p.reading.Unlock()
		time.Sleep(backoff.Next())
		p.reading.Lock()
	}
}

// attempt sends one request and removes the stored items from the sends.
func (p *producer) attempt(batch []*send) error {
	p.items = p.items[:0]
	p.needsIDs = false
	for _, s := range batch {
		p.items = append(p.items, s.items...)
		p.needsIDs = p.needsIDs || s.receipt != nil
	}
	defer clear(p.items)

	p.attempted = batch
	results, err := p.pushInOrder(p.items)
	p.attempted = nil
	if err != nil {
		return err
	}
	next := 0
	for _, s := range batch {
		if p.delayed && delayIgnored(s.items, results[next:]) {
			s.ignored = ErrDelayIgnored
		}
		if s.receipt != nil {
			*s.receipt = receipt{item: s.items[0], result: results[next]}
		}
		s.items = slices.DeleteFunc(s.items, func(Item) bool {
			next++
			return results[next-1].Status != Failed
		})
	}
	return notStored(results)
}

// settle reports whether the send has ended.
func (s *send) settle(err error, final bool) bool {
	s.unknown = s.unknown || errors.Is(err, ErrOutcomeUnknown)
	switch {
	case len(s.items) == 0:
		s.done <- s.ignored
	case !final && s.ctx.Err() == nil && time.Now().Before(s.deadline):
		return false
	case s.unknown:
		s.done <- fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	default:
		s.done <- err
	}
	return true
}
