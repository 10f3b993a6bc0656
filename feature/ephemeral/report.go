package ephemeral

import (
	"cmp"
	"slices"

	"github.com/google/uuid"

	"waggle/internal/domain/switches"
)

// Status describes the feature on one broker.
type Status struct {
	Enabled        bool   `json:"ephemeralEnabled"`
	Bytes          int64  `json:"cellBytes"`
	MaxBytes       int64  `json:"cellMaxBytes"`
	Queues         int    `json:"queues"`
	GrantedTenants int    `json:"grantedTenants"`
	RequireGrant   bool   `json:"requireGrant"`
	Epoch          string `json:"epoch"`
}

// Status returns the current state.
func (s *Service) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	enabled := !s.env.Switches.Current().Has(switches.EphemeralDisabled)
	return Status{enabled, s.bytes, s.maxBytes, len(s.queues), len(s.env.Tenants), len(s.env.Tenants) > 0, s.epoch}
}

// Drops counts lost messages by cause.
type Drops struct {
	Bounds int64 `json:"bounds"`
	TTL    int64 `json:"ttl"`
	Retry  int64 `json:"retry"`
}

// Summary describes a queue.
type Summary struct {
	Queue      string  `json:"queue"`
	Tier       string  `json:"tier"`
	Depth      int64   `json:"depth"`
	Bytes      int64   `json:"bytes"`
	Partitions int     `json:"partitions"`
	Groups     int     `json:"groups"`
	Drops      Drops   `json:"drops"`
	Options    Options `json:"options"`
}

// Listing holds a tenant's queues by name, and their total size.
type Listing struct {
	Queues []Summary `json:"queues"`
	Count  int       `json:"count"`
	Bytes  int64     `json:"cellBytes"`
}

// Add includes another broker's share of some queues.
func (l *Listing) Add(shares ...Summary) {
	for _, share := range shares {
		at, found := slices.BinarySearchFunc(l.Queues, share, func(a, b Summary) int { return cmp.Compare(a.Queue, b.Queue) })
		if l.Bytes += share.Bytes; !found {
			l.Queues, l.Count = slices.Insert(l.Queues, at, share), l.Count+1
			continue
		}
		q := &l.Queues[at]
		q.Depth, q.Bytes, q.Partitions, q.Groups = q.Depth+share.Depth, q.Bytes+share.Bytes, q.Partitions+share.Partitions, max(q.Groups, share.Groups)
		q.Drops = Drops{q.Drops.Bounds + share.Drops.Bounds, q.Drops.TTL + share.Drops.TTL, q.Drops.Retry + share.Drops.Retry}
	}
}

// List returns this broker's share of the tenant's queues.
func (s *Service) List(tenant uuid.UUID) Listing {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := Listing{Queues: []Summary{}}
	for name, options := range s.declared {
		if name.Tenant == tenant {
			l.Add(Summary{Queue: name.Queue, Tier: "declared", Options: options})
		}
	}
	for name, q := range s.queues {
		if name.Tenant == tenant {
			d := s.depth(name, "")
			l.Add(Summary{name.Queue, d.Tier, d.Pending, d.Bytes, len(q.partitions), len(q.groups), q.drops, q.options()})
		}
	}
	return l
}

// Depth describes the unfinished messages of a queue, for one group or for the slowest. Tier is empty for an unknown queue.
type Depth struct {
	Queue             string           `json:"queue"`
	Group             *string          `json:"group"`
	Tier              string           `json:"tier"`
	Pending           int64            `json:"pending"`
	PartitionsPending int64            `json:"partitionsPending"`
	Bytes             int64            `json:"bytes"`
	Partitions        []PartitionDepth `json:"partitions"`
	Groups            []GroupDepth     `json:"groups"`
}

// PartitionDepth is one partition's part of a Depth.
type PartitionDepth struct {
	Partition string `json:"partition"`
	Pending   int64  `json:"pending"`
}

// GroupDepth is one group's backlog.
type GroupDepth struct {
	Group   string `json:"group"`
	Pending int64  `json:"pending"`
	Skipped int64  `json:"skipped"`
}

// Add includes another broker's share.
func (d *Depth) Add(share Depth) {
	d.Tier, d.Partitions = cmp.Or(d.Tier, share.Tier), append(d.Partitions, share.Partitions...)
	d.Pending, d.PartitionsPending, d.Bytes = d.Pending+share.Pending, d.PartitionsPending+share.PartitionsPending, d.Bytes+share.Bytes
	for _, g := range share.Groups {
		at, found := slices.BinarySearchFunc(d.Groups, g, func(a, b GroupDepth) int { return cmp.Compare(a.Group, b.Group) })
		if !found {
			d.Groups = slices.Insert(d.Groups, at, GroupDepth{Group: g.Group})
		}
		d.Groups[at].Pending += g.Pending
		d.Groups[at].Skipped += g.Skipped
	}
}

// Depth returns this broker's share. An empty group means the slowest.
func (s *Service) Depth(name Name, group string) Depth {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.depth(name, group)
}

func (s *Service) depth(name Name, group string) Depth {
	d := Depth{Queue: name.Queue, Partitions: []PartitionDepth{}, Groups: []GroupDepth{}}
	if group != "" {
		d.Group = &group
	}
	if _, declared := s.declared[name]; declared {
		d.Tier = "declared"
	}
	q := s.queues[name]
	if q == nil {
		return d
	}
	q.expire()
	for _, p := range q.partitions {
		unconsumed := p.messages[q.consumed(p):]
		for _, m := range unconsumed {
			d.Bytes += int64(len(m.payload))
		}
		pending := int64(len(unconsumed))
		if group != "" {
			pending = p.pending(group)
		}
		d.Add(Depth{Pending: pending, PartitionsPending: min(pending, 1), Partitions: []PartitionDepth{{p.name, pending}}})
	}
	share := Depth{Tier: "implicit"}
	for name, g := range q.groups {
		backlog := GroupDepth{Group: name, Skipped: g.skipped}
		for _, p := range q.partitions {
			backlog.Pending += p.pending(name)
		}
		share.Groups = append(share.Groups, backlog)
	}
	d.Add(share)
	return d
}
