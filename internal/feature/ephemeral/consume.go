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
	q, err := s.open(r.Name)
	if err != nil {
		return nil, nil, err
	}
	if q.groups[r.Group] == nil {
		if len(q.groups) >= maxGroups {
			return nil, nil, quotaError("groups", maxGroups)
		}
		q.groups[r.Group] = &group{only: map[string]bool{}}
	}
	g, limit := q.groups[r.Group], q.options().RetryLimit
	g.used = q.used
	if r.Partition == "" || len(g.only) > maxNamedPartitions {
		g.only = nil
	} else if g.only != nil {
		g.only[r.Partition] = true
	}
	q.expire()
	turn := g.turn % max(len(q.partitions), 1)
	partitions := slices.DeleteFunc(slices.Concat(q.partitions[turn:], q.partitions[:turn]), func(p *partition) bool { return r.Partition != "" && p.name != r.Partition })
	for _, p := range partitions {
		if c := p.cursors[r.Group]; c != nil {
			before := len(c.leases)
			c.leases = slices.DeleteFunc(c.leases, func(l lease) bool { return l.attempts >= limit && !l.until.After(q.used) })
			q.exhausted(before - len(c.leases))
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

// Pop leases the available messages, redeliveries first. It does not wait.
func (s *Service) Pop(r Pop) (messages []Message, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q, partitions, err := s.join(r)
	if err != nil {
		return nil, err
	}
	until, size := q.used.Add(time.Duration(q.options().LeaseSeconds)*time.Second), 0
	full := func() bool { return len(messages) >= r.Batch || size >= maxResponseBytes }
	for ; len(partitions) > 0 && !full(); partitions = partitions[1:] {
		p := partitions[0]
		if q.groups[r.Group].turn++; p.cursors[r.Group] == nil {
			p.cursors[r.Group], s.bytes = &cursor{next: p.first}, s.bytes+overhead
		}
		c := p.cursors[r.Group]
		earlier := c.leases
		c.leases = c.leases[:0]
		deliver := func(l lease) {
			payload := p.messages[l.sequence-p.first].payload
			messages, size = append(messages, Message{ID{p.epoch, l.sequence, p.name}.String(), p.name, l.attempts + 1, payload}), size+len(payload)
			if !r.AutoAck {
				c.leases = append(c.leases, lease{l.sequence, l.attempts + 1, until})
			}
		}
		for _, l := range earlier {
			if full() || l.until.After(q.used) {
				c.leases = append(c.leases, l)
			} else {
				deliver(l)
			}
		}
		for ; c.next < p.end() && !full(); c.next++ {
			deliver(lease{sequence: c.next})
		}
	}
	s.events.WithLabelValues("delivered").Add(float64(len(messages)))
	return messages, nil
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
	return "acked"
}
