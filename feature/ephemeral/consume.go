package ephemeral

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"
)

// maxResponseBytes ends a batch after the message that exceeds it.
const maxResponseBytes = 16 << 20

// A group that names more than maxNamedPartitions counts as reading all. announceEvery is well below keepConsumed.
const maxNamedPartitions, announceEvery = 16, 10 * time.Second

// Pop asks for messages of one partition, or of all if Partition is empty.
type Pop struct {
	Name
	Partition, Group string
	Batch            int
	AutoAck          bool
}

// Message is a delivery.
type Message struct {
	ID        string          `json:"id"`
	Partition string          `json:"partition"`
	Attempts  uint32          `json:"attempts"`
	Payload   json.RawMessage `json:"payload"`
}

// join registers the group, applies expiry and returns the partitions to read. The caller holds s.mu.
func (s *Service) join(r Pop) (*queue, []*partition, error) {
	q, err := s.open(r.Name, s.maxBytes)
	if err != nil {
		return nil, nil, err
	}
	g, err := q.openGroup(r.Group)
	if err != nil {
		return nil, nil, err
	}
	g.used = q.used
	s.subscribe(g, r.Partition)

	limit := q.options().RetryLimit
	q.expire()
	turn := g.turn % max(len(q.partitions), 1)
	partitions := slices.DeleteFunc(slices.Concat(q.partitions[turn:], q.partitions[:turn]), func(p *partition) bool { return r.Partition != "" && p.name != r.Partition })
	for _, p := range partitions {
		if c := p.cursors[r.Group]; c != nil {
			before := len(c.leases)
			c.leases = slices.DeleteFunc(c.leases, func(l lease) bool { return l.attempts >= limit && !l.until.After(q.used) })
			q.exhausted(before - len(c.leases))
			s.chargeLeases(c)
		}
	}
	return q, partitions, nil
}

// Join registers a group, so that messages are kept for it. With announce, it reports whether it is time to register it on the other brokers.
func (s *Service) Join(r Pop, announce bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, _, err := s.join(r)
	if err != nil || !announce || time.Since(q.groups[r.Group].announced) < announceEvery {
		return false
	}
	q.groups[r.Group].announced = q.used
	return true
}

func (q *queue) exhausted(n int) {
	if n > 0 {
		q.drops.Retry += int64(n)
		q.service.events.WithLabelValues("dropped").Add(float64(n))
	}
}

// Pop leases the available messages, redeliveries first. It does not wait. On a full broker it returns fewer
// messages, or an error if it can lease none.
func (s *Service) Pop(r Pop) ([]Message, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, partitions, err := s.join(r)
	if err != nil {
		return nil, err
	}
	s.makeRoom(min(int64(r.Batch), q.length)*entryOverhead, s.leaseLimit()) // the batch is shorter otherwise

	b := batch{request: r, queue: q, group: q.groups[r.Group]}
	for _, p := range partitions {
		if b.full() {
			break
		}
		b.group.turn++
		b.take(p)
	}
	if len(b.messages) == 0 && b.outOfMemory {
		return nil, errBrokerFull
	}

	s.events.WithLabelValues("delivered").Add(float64(len(b.messages)))
	return b.messages, nil
}

// batch collects the response to a pop.
type batch struct {
	request  Pop
	queue    *queue
	group    *group
	messages []Message
	size     int
	// outOfMemory is set if a message was left because its lease or cursor did not fit.
	outOfMemory bool
}

func (b *batch) full() bool { return len(b.messages) >= b.request.Batch || b.size >= maxResponseBytes }

// take adds the available messages of a partition.
func (b *batch) take(p *partition) {
	s := b.queue.service
	c := p.cursors[b.group.name]
	if c == nil {
		if s.bytes+cursorOverhead > s.maxBytes {
			b.outOfMemory = b.outOfMemory || len(p.messages) > 0
			return
		}
		c = &cursor{next: p.first}
		p.cursors[b.group.name] = c
		s.bytes += cursorOverhead
	}

	earlier := c.leases
	c.leases = c.leases[:0]
	for _, l := range earlier {
		if b.full() || l.until.After(b.queue.used) {
			c.leases = append(c.leases, l)
		} else {
			b.deliver(p, c, l)
		}
	}
	s.chargeLeases(c)

	for ; c.next < p.end() && !b.full(); c.next++ {
		isCharged := !b.request.AutoAck && len(c.leases) > 0
		if isCharged && s.bytes+entryOverhead > s.leaseLimit() {
			b.outOfMemory = true
			return
		}
		b.deliver(p, c, lease{sequence: c.next})
		s.chargeLeases(c)
	}
}

func (b *batch) deliver(p *partition, c *cursor, l lease) {
	l.attempts++
	payload := p.messages[l.sequence-p.first].payload
	b.messages = append(b.messages, Message{ID{p.epoch, l.sequence, p.name}.String(), p.name, l.attempts, payload})
	b.size += len(payload)

	if !b.request.AutoAck {
		l.until = b.queue.used.Add(time.Duration(b.queue.options().LeaseSeconds) * time.Second)
		c.leases = append(c.leases, l)
	}
}

// Await returns when a pop is worthwhile or the context ends. It takes no messages, so it can be abandoned without loss.
func (s *Service) Await(ctx context.Context, r Pop) {
	for {
		wait, changed := s.readyIn(r)
		if wait <= 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(wait):
		}
	}
}

// Windowed reports whether long polls of the queue wait to fill their batch.
func (s *Service) Windowed(name Name) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.declared[name].WindowBuffer.Millis > 0
}

func (s *Service) readyIn(r Pop) (wait time.Duration, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, partitions, err := s.join(r)
	if err != nil {
		return 0, nil
	}
	window, available := q.options().WindowBuffer, int64(0)
	wait = time.Second // no lease that is granted meanwhile ends sooner
	for _, p := range partitions {
		c := p.cursor(r.Group)
		for _, l := range c.leases {
			wait = min(wait, l.until.Sub(q.used))
		}
		if available += p.end() - c.next; c.next < p.end() {
			wait = min(wait, time.Duration(window.Millis)*time.Millisecond-q.used.Sub(p.messages[c.next-p.first].pushed))
		}
	}
	if available >= int64(r.Batch) || window.Count > 0 && available >= int64(window.Count) {
		return 0, nil
	}
	return wait, q.changed
}

// Ack ends a lease and returns the outcome: acked, redelivered, stale or unknown.
func (s *Service) Ack(name Name, group string, id ID, completed bool) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.queues[name]
	if q == nil {
		return "stale"
	}
	p := q.partition(id.Partition)
	if p == nil || p.epoch != id.Epoch {
		return "stale"
	}
	c := cmp.Or(p.cursors[group], &cursor{})
	at, found := c.find(id.Sequence)
	switch {
	case !found || c.leases[at].until.IsZero():
		return "unknown"
	case !completed && c.leases[at].attempts < q.options().RetryLimit:
		c.leases[at].until = time.Time{}
		q.notify()
		return "redelivered"
	case !completed:
		q.exhausted(1)
	}
	copy(c.leases[1:at+1], c.leases[:at]) // acks mostly come in order, so the front is the short side
	c.leases = c.leases[1:]
	s.chargeLeases(c)
	return "acked"
}
