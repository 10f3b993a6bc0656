// Package workerfilter keeps workers with different filters out of one consumer group.
//
// # Announcements
//
// A group has one filter. While it or a worker has one, the worker announces its own every few seconds, so that the
// others and `waggle why` can see a disagreement through any broker. An announcement changes no delivery. Workers with
// equal filters share one row, which expires once they have all stopped.
//
// While a group has no conflict, brokers answer its announcements from memory and let that row expire. A change of the
// group, or a filter without a row, causes a change notice. The next announcements are then stored again.
//
// # Joining
//
// A worker joins before its first pop. With the group's filter, that takes a read. With another, it is refused if the
// group has a live consumer, and otherwise stores its own. Nothing stored says reliably who is live, so the broker
// holds a roll call. Every broker answers it from its tally of pops and lease extensions; leases and new announcements
// count too. All of that passes through the database, and none of it through a pop.
//
// # Marks
//
// A mark says where a filter came from; see store.Mark. A worker without a filter removes one that other workers have
// declared, but accepts an operator's. A filter that has been replaced cannot replace its successor for an hour, so an
// old worker that restarts does not undo a deploy.
package workerfilter

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/pg"
)

const (
	// lifetime covers three announcements of a worker.
	lifetime = 15 * time.Second
	// renewAfter keeps the number of writes independent of the number of workers.
	renewAfter = 4 * time.Second
	timeout    = 5 * time.Second

	// maxFilters bounds the filters of one group. Two are enough to show a conflict.
	maxFilters = 16
	// maxFilterBytes exceeds the size of any valid topics and expression together.
	maxFilterBytes = 9 << 10
	maxNameBytes   = 200
)

var (
	// ErrNoGroup means that the tenant has no such queue, or the queue no such group.
	ErrNoGroup = errors.New("no such consumer group in this queue; run `waggle group list` to list the groups")
	// ErrInvalid refuses a filter that no group can have.
	ErrInvalid = errors.New("topics and filter are too long or contain control characters; send valid group settings")
)

// Registry stores announcements.
type Registry struct {
	// DB is the broker's database.
	DB *pg.DB
	// Groups stores the filters of workers that join.
	Groups GroupConfigurer

	// rollCallTime replaces the length of a roll call in tests.
	rollCallTime time.Duration

	agreements agreements
}

// List returns the filters of a group and of its workers. Its errors include ErrNoGroup.
func (r *Registry) List(ctx context.Context, tenant uuid.UUID, queue, group string) (client.WorkerFilters, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	found, err := r.find(ctx, tenant, queue, group)
	if err != nil {
		return client.WorkerFilters{}, err
	}
	return found.WorkerFilters, nil
}

// Announce records a worker's filter, and returns what List would have returned before. It can also return ErrInvalid.
func (r *Registry) Announce(ctx context.Context, tenant uuid.UUID, queue, group, worker string, own client.GroupFilter,
) (client.WorkerFilters, error) {
	if !isStorable(own) {
		return client.WorkerFilters{}, ErrInvalid
	}
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), timeout)
	defer cancel()

	key := groupKey{tenant, queue, group}
	if filters, agreed := r.agreements.confirm(ctx, r.DB, key, own); agreed {
		return filters, nil
	}

	version := r.agreements.currentVersion()
	found, err := r.find(ctx, tenant, queue, group)
	if err != nil {
		return client.WorkerFilters{}, err
	}
	if !needsWrite(found, own) {
		return found.WorkerFilters, nil
	}

	if len(found.Workers) == 1 && found.Workers[0].Equal(own) && (own.IsZero() || own.Equal(found.Stored)) {
		r.agreements.add(key, found, version)
	}

	if !own.IsZero() && own.Equal(found.Stored) && !found.IsDeclared {
		if err := store.SetMarks(ctx, r.DB, found.Queue, group, own, store.Declared); err != nil {
			return client.WorkerFilters{}, err
		}
	}

	own.Topics = slices.Compact(slices.Sorted(slices.Values(own.Topics)))
	worker = strings.ToValidUTF8(worker[:min(len(worker), maxNameBytes)], "")
	return found.WorkerFilters, store.Announce(ctx, r.DB, found.Queue, group, worker, own, lifetime)
}

// Expire is a batch of the leader's job. It deletes the marks of deleted groups.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.ExpireMarks(ctx, fenced)
}

func (r *Registry) find(ctx context.Context, tenant uuid.UUID, queue, group string) (*store.Group, error) {
	found, err := store.Find(ctx, r.DB, tenant, queue, group, maxFilters)
	if err == nil && found == nil {
		return nil, ErrNoGroup
	}
	return found, err
}

func needsWrite(group *store.Group, own client.GroupFilter) bool {
	for _, announced := range group.Workers {
		if announced.Equal(own) {
			return group.Now.Sub(announced.SeenAt) >= renewAfter
		}
	}
	return len(group.Workers) < maxFilters
}

func isStorable(f client.GroupFilter) bool {
	topics := strings.Join(f.Topics, ",")
	if len(topics)+len(f.Filter) > maxFilterBytes {
		return false
	}
	return !strings.ContainsFunc(topics, unicode.IsControl) && !strings.Contains(f.Filter, "\x00")
}
