package ephemeral

import (
	"cmp"
	"slices"
	"time"
)

// partition is a log. messages[0] has the sequence number first.
type partition struct {
	name, epoch string
	first       int64
	messages    []message
	cursors     map[string]*cursor
	// allocated is the length of the array behind messages.
	allocated int
}

type message struct {
	payload []byte
	pushed  time.Time
}

// cursor is a group's state in a partition. Messages before next are done, unless they have a lease.
type cursor struct {
	next   int64
	leases []lease // by sequence number
	// charged is the number of leases that the broker's bytes include. allocated is the length of their array.
	charged, allocated int
}

func (c *cursor) cost() int64 { return cursorOverhead + leaseCost(c.charged) }

// lease is an unacknowledged delivery. After until, the message can be delivered again.
type lease struct {
	sequence int64
	attempts uint32
	until    time.Time
}

func (p *partition) end() int64 { return p.first + int64(len(p.messages)) }

// cursor returns a copy of the group's cursor. A group without one starts at the oldest message.
func (p *partition) cursor(group string) cursor {
	if c := p.cursors[group]; c != nil {
		return *c
	}
	return cursor{next: p.first}
}

// floor returns the first message that the group has not finished.
func (c cursor) floor() int64 {
	if len(c.leases) > 0 {
		return c.leases[0].sequence
	}
	return c.next
}

func (p *partition) pending(group string) int64 {
	c := p.cursor(group)
	return p.end() - c.next + int64(len(c.leases))
}

func (c *cursor) find(sequence int64) (int, bool) {
	return slices.BinarySearchFunc(c.leases, sequence, func(l lease, sequence int64) int { return cmp.Compare(l.sequence, sequence) })
}

// cut removes the first n messages and their leases.
func (p *partition) cut(n int64) {
	clear(p.messages[:n])
	p.messages, p.allocated = shrink(p.messages[n:], max(p.allocated, cap(p.messages)))
	p.first += n
	for _, c := range p.cursors {
		at, _ := c.find(p.first)
		c.next, c.leases = max(c.next, p.first), c.leases[at:]
	}
}
