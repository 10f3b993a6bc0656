package ephemeral

import (
	"bytes"
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"
)

// queue holds the partitions of a queue that this broker owns.
type queue struct {
	service       *Service
	name          Name
	partitions    []*partition
	groups        map[string]*group
	length, bytes int64
	drops         Drops
	used          time.Time
	// changed is closed and replaced when messages become available.
	changed chan struct{}
}

func (q *queue) options() Options { return cmp.Or(q.service.declared[q.name], defaultOptions) }

func (q *queue) notify() {
	close(q.changed)
	q.changed = make(chan struct{})
}

func (q *queue) partition(name string) *partition {
	if at := slices.IndexFunc(q.partitions, func(p *partition) bool { return p.name == name }); at >= 0 {
		return q.partitions[at]
	}
	return nil
}

// consumed returns how many of the partition's first messages all its groups have finished.
func (q *queue) consumed(p *partition) int64 {
	floor, read := p.end(), false
	for name, g := range q.groups {
		if g.reads(p) {
			floor, read = min(floor, p.cursor(name).floor()), true
		}
	}
	if !read {
		return 0
	}
	return floor - p.first
}

// drop removes the first n messages of a partition and returns how many of them were unconsumed.
func (q *queue) drop(p *partition, n int64) (lost int64) {
	if n == 0 {
		return 0
	}
	lost = max(n-q.consumed(p), 0)
	for name, g := range q.groups {
		if !g.reads(p) {
			continue
		}
		c := p.cursor(name)
		leased, _ := c.find(p.first + n)
		g.skipped += int64(leased) + max(p.first+n-c.next, 0)
	}

	for _, m := range p.messages[:n] {
		q.bytes -= int64(len(m.payload))
		q.service.bytes -= m.cost()
	}
	q.length -= n
	p.cut(n)
	for _, c := range p.cursors {
		q.service.chargeLeases(c)
	}

	q.service.events.WithLabelValues("dropped").Add(float64(lost))
	return lost
}

func olderThan(messages []message, age time.Duration) int64 {
	now := time.Now()
	return int64(sort.Search(len(messages), func(i int) bool { return now.Sub(messages[i].pushed) < age }))
}

// reclaim removes consumed messages of at least the given age.
func (q *queue) reclaim(age time.Duration) {
	for _, p := range q.partitions {
		q.drop(p, olderThan(p.messages[:q.consumed(p)], age))
	}
}

func (q *queue) expire() {
	for i, ttl := 0, q.options().TTLSeconds; ttl > 0 && i < len(q.partitions); i++ {
		q.drops.TTL += q.drop(q.partitions[i], olderThan(q.partitions[i].messages, time.Duration(ttl)*time.Second))
	}
}

func (q *queue) removePartitions(matches func(*partition) bool) (lost int64) {
	q.partitions = slices.DeleteFunc(q.partitions, func(p *partition) bool {
		if !matches(p) {
			return false
		}
		lost += q.drop(p, int64(len(p.messages)))
		q.service.bytes -= containerCost(p.name) + int64(len(p.cursors))*cursorOverhead
		return true
	})
	q.partitions, _ = shrink(q.partitions, 0)
	return lost
}

// Push appends all payloads or none. It copies them.
func (s *Service) Push(name Name, partitionName string, payloads [][]byte) error {
	messages := make([]message, len(payloads))
	var size, cost int64
	for i, payload := range payloads {
		messages[i].payload = bytes.Clone(payload)
		size += int64(len(payload))
		cost += messages[i].cost()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	q, err := s.open(name, s.pushLimit())
	if err != nil {
		return err
	}
	p := q.partition(partitionName)
	if p == nil && len(q.partitions) >= maxPartitions {
		q.removePartitions(func(p *partition) bool { return q.consumed(p) == int64(len(p.messages)) })
		if len(q.partitions) >= maxPartitions {
			return quotaError("partitions with messages", maxPartitions)
		}
	}
	if p == nil {
		cost += containerCost(partitionName)
	}
	if err := q.makeRoom(int64(len(messages)), size, cost); err != nil {
		return err
	}
	if p == nil {
		p = &partition{name: strings.Clone(partitionName), epoch: newEpoch(), cursors: map[string]*cursor{}}
		q.partitions = append(q.partitions, p)
	}
	for i := range messages {
		messages[i].pushed = q.used
	}
	p.messages = append(p.messages, messages...)
	q.length += int64(len(messages))
	q.bytes += size
	s.bytes += cost
	q.dropOldest()
	s.events.WithLabelValues("pushed").Add(float64(len(messages)))
	q.notify()
	return nil
}

// makeRoom frees what is no longer needed if the push does not fit. cost is its charge to the broker.
func (q *queue) makeRoom(length, bytes, cost int64) error {
	s, o := q.service, q.options()
	queueFull := func() bool { return q.length+length > o.MaxLength || q.bytes+bytes > o.MaxBytes }
	if queueFull() {
		q.expire()
		q.reclaim(0)
	}
	if bytes > o.MaxBytes || queueFull() && o.Policy == "reject" {
		return errQueueFull
	}
	if !s.makeRoom(cost, s.pushLimit()) {
		return errBrokerFull
	}
	return nil
}

func (q *queue) dropOldest() {
	for o := q.options(); q.length > max(o.MaxLength, 0) || q.bytes > max(o.MaxBytes, 0); {
		var oldest *partition
		for _, p := range q.partitions {
			if len(p.messages) > 0 && (oldest == nil || p.messages[0].pushed.Before(oldest.messages[0].pushed)) {
				oldest = p
			}
		}
		q.drops.Bounds += q.drop(oldest, 1)
	}
}
