// Package subscription finds the topics that members of the consumer protocol subscribe to.
//
//	topics, err := cache.Resolve(ctx, tenant, subscription, time.Now().Add(-5*time.Second))
//
// Every heartbeat asks, so results are cached by tenant. One statement refreshes all names that are in use, and another
// the list of topics that patterns are matched against.
package subscription

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/assign"
	"waggle/api/kafka/group/state"
	"waggle/api/kafka/topicname"
	"waggle/broker"
)

const (
	// maxRegex is in bytes.
	maxRegex = 4096
	// maxTopics is the default quota of a tenant. It bounds the list, the cached names and the cached matches.
	maxTopics = 100_000
	// keep is how long an unused name or tenant stays cached.
	keep = 3 * state.HeartbeatInterval
)

// Catalog reads topics from the database. *broker.Broker implements it.
type Catalog interface {
	// FindTopics returns those of the topics that exist.
	FindTopics(ctx context.Context, tenant uuid.UUID, names []string) (map[string]broker.TopicDetails, error)
	// ListTopics returns up to limit topics.
	ListTopics(ctx context.Context, tenant uuid.UUID, limit int) ([]broker.TopicSummary, error)
}

// Cache resolves subscriptions. It is safe for concurrent use.
type Cache struct {
	catalog Catalog

	mu      sync.Mutex // guards tenants and their usedAt
	tenants map[uuid.UUID]*tenant
}

type tenant struct {
	id      uuid.UUID
	catalog Catalog
	usedAt  time.Time
	// turn is a semaphore with one slot. It guards the rest, and is held during a read.
	turn chan struct{}

	// names has the last use of each name that was looked up at foundAt, and found those that exist.
	names   map[string]time.Time
	found   map[string]assign.Sized
	foundAt time.Time

	listed   []broker.TopicSummary
	listedAt time.Time
	// matches has the result of each pattern in listed. matched weighs them, in topics.
	matches map[string][]assign.Sized
	matched int
}

// NewCache returns an empty cache.
func NewCache(catalog Catalog) *Cache {
	return &Cache{catalog: catalog, tenants: map[uuid.UUID]*tenant{}}
}

// Resolve returns the topics of a subscription by name, as they were at some time after since.
func (c *Cache) Resolve(ctx context.Context, id uuid.UUID, s state.Subscription, since time.Time,
) ([]assign.Sized, error) {
	t := c.use(id)
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	matching, err := t.match(ctx, s.Regex, since)
	if err != nil {
		return nil, err
	}
	valid := slices.DeleteFunc(slices.Clone(s.Names), func(name string) bool { return !topicname.Valid(name) })
	topics, err := t.find(ctx, valid, since)
	if err != nil {
		return nil, err
	}

	topics = append(topics, matching...)
	slices.SortStableFunc(topics, func(a, b assign.Sized) int { return cmp.Compare(a.Name, b.Name) })
	return slices.CompactFunc(topics, func(a, b assign.Sized) bool { return a.Name == b.Name }), nil
}

// EvictIdle drops the tenants that have sent no heartbeat for a while.
func (c *Cache) EvictIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.tenants, func(_ uuid.UUID, t *tenant) bool { return time.Since(t.usedAt) > keep })
}

func (c *Cache) use(id uuid.UUID) *tenant {
	c.mu.Lock()
	defer c.mu.Unlock()

	t := c.tenants[id]
	if t == nil {
		t = &tenant{id: id, catalog: c.catalog, turn: make(chan struct{}, 1)}
		c.tenants[id] = t
	}
	t.usedAt = time.Now()
	return t
}

func (t *tenant) find(ctx context.Context, names []string, since time.Time) (topics []assign.Sized, _ error) {
	isOutdated := func(name string) bool { return t.names[name].IsZero() || t.foundAt.Before(since) }
	if slices.ContainsFunc(names, isOutdated) {
		if err := t.refresh(ctx, names); err != nil {
			return nil, err
		}
	}

	now := time.Now()
	for _, name := range names {
		t.names[name] = now
		if topic, exists := t.found[name]; exists {
			topics = append(topics, topic)
		}
	}
	return topics, nil
}

// refresh reads the wanted names, and the others that are in use.
func (t *tenant) refresh(ctx context.Context, wanted []string) error {
	now := time.Now()
	names := map[string]time.Time{}
	for _, name := range wanted {
		names[name] = now
	}
	for name, usedAt := range t.names {
		if now.Sub(usedAt) < keep && len(names) < maxTopics {
			names[name] = usedAt
		}
	}

	found, err := t.catalog.FindTopics(ctx, t.id, slices.Collect(maps.Keys(names)))
	if err != nil {
		return err
	}
	t.names = names
	t.foundAt = now
	t.found = make(map[string]assign.Sized, len(found))
	for name, topic := range found {
		t.found[name] = sized(topic.TopicSummary)
	}
	return nil
}

func (t *tenant) match(ctx context.Context, pattern string, since time.Time) ([]assign.Sized, error) {
	isCurrent := !t.listedAt.Before(since)
	if topics, found := t.matches[pattern]; pattern == "" || found && isCurrent {
		return topics, nil
	}
	matches, err := compile(pattern)
	if err != nil {
		return nil, err
	}

	if !isCurrent {
		now := time.Now()
		listed, err := t.catalog.ListTopics(ctx, t.id, maxTopics)
		if err != nil {
			return nil, err
		}
		t.listed = listed
		t.listedAt = now
	}
	if !isCurrent || t.matched > maxTopics {
		t.matches = map[string][]assign.Sized{}
		t.matched = 0
	}

	var topics []assign.Sized
	for _, topic := range t.listed {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if matches(topic.Name) {
			topics = append(topics, sized(topic))
		}
	}
	t.matches[pattern] = topics
	t.matched += len(topics) + len(pattern)
	return topics, nil
}

// compile returns a function that reports whether the pattern matches a whole name.
func compile(pattern string) (func(name string) bool, error) {
	if len(pattern) > maxRegex {
		return nil, state.Refuse(kerr.InvalidRegularExpression, "the pattern exceeds %d bytes; shorten it", maxRegex)
	}
	compiled, err := regexp.Compile(pattern)
	if err != nil {
		return nil, state.Refuse(kerr.InvalidRegularExpression, "the pattern must use RE2 syntax: %v", err)
	}

	compiled.Longest()
	return func(name string) bool { return compiled.FindString(name) == name }, nil
}

func sized(topic broker.TopicSummary) assign.Sized {
	return assign.Sized{Topic: assign.Topic{Name: topic.Name, ID: topic.ID}, Partitions: int32(topic.Partitions)}
}
