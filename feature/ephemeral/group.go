package ephemeral

import (
	"strings"
	"time"
)

type group struct {
	// name is also the key of the group's cursors. It shares no memory with a request.
	name string
	used time.Time
	// skipped counts messages that were dropped before the group finished them.
	skipped int64
	// turn rotates the partition that a pop starts with.
	turn int
	// only lists the partitions that the group has asked for. It is nil once the group reads all.
	only map[string]bool
	// announced is when the other brokers were last told of the group.
	announced time.Time
}

func (g *group) reads(p *partition) bool { return g.only == nil || g.only[p.name] }

func (g *group) cost() int64 {
	cost := containerCost(g.name)
	for name := range g.only {
		cost += entryOverhead + int64(len(name))
	}
	return cost
}

// openGroup finds or creates a group.
func (q *queue) openGroup(name string) (*group, error) {
	if g := q.groups[name]; g != nil {
		return g, nil
	}
	if len(q.groups) >= maxGroups {
		return nil, quotaError("groups", maxGroups)
	}

	s := q.service
	g := &group{name: strings.Clone(name), only: map[string]bool{}}
	if !s.makeRoom(g.cost(), s.maxBytes) {
		return nil, errBrokerFull
	}
	q.groups[g.name] = g
	s.bytes += g.cost()
	return g, nil
}

// subscribe notes that the group reads a partition, or all if the name is empty. Without room for the name, it
// counts as reading all.
func (s *Service) subscribe(g *group, partition string) {
	if g.only == nil || g.only[partition] {
		return
	}

	s.bytes -= g.cost()
	g.only[strings.Clone(partition)] = true
	if partition == "" || len(g.only) > maxNamedPartitions || s.bytes+g.cost() > s.maxBytes {
		g.only = nil
	}
	s.bytes += g.cost()
}

func (q *queue) removeIdleGroups() {
	timeout := max(idleTimeout, time.Duration(q.options().LeaseSeconds)*time.Second)
	before := len(q.groups)
	for name, g := range q.groups {
		if time.Since(g.used) <= timeout {
			continue
		}

		delete(q.groups, name)
		q.service.bytes -= g.cost()
		for _, p := range q.partitions {
			if c := p.cursors[name]; c != nil {
				delete(p.cursors, name)
				q.service.bytes -= c.cost()
			}
		}
	}
	if len(q.groups) == before {
		return
	}

	q.groups = shrinkMap(q.groups)
	for _, p := range q.partitions {
		p.cursors = shrinkMap(p.cursors)
	}
}
