package timer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// fullRecheck is the time between two reads of the full queues.
const fullRecheck = time.Second

// fullQueues are the queues that have refused timers because of their size limit. Polls pass over their timers, which
// stay unchanged, and so keep their attempts and their order.
type fullQueues struct {
	mu        sync.Mutex // guards what follows
	names     map[pg.QueueName]bool
	checkedAt time.Time
}

// hold adds the queues, and returns the rows that are for none of the full ones.
func (f *fullQueues) hold(queues []pg.QueueName, rows []row) []row {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.names == nil {
		f.names = map[pg.QueueName]bool{}
	}
	for _, name := range queues {
		f.names[name] = true
	}
	return slices.DeleteFunc(rows, func(r row) bool {
		return f.names[pg.QueueName{Tenant: r.Message.Tenant, Name: r.Message.Queue}]
	})
}

// current returns those that are still full. It sends no statement while there are none.
func (f *fullQueues) current(ctx context.Context, db *pg.DB) ([]pg.QueueName, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	names := slices.Collect(maps.Keys(f.names))
	if len(names) == 0 || time.Since(f.checkedAt) < fullRecheck {
		return names, nil
	}
	queues, err := db.FindQueues(ctx, names)
	if err != nil {
		return nil, err
	}

	f.checkedAt = time.Now()
	clear(f.names)
	for _, q := range queues {
		if queuesize.PolicyOf(q.Options).Full() {
			f.names[pg.QueueName{Tenant: q.Tenant, Name: q.Name}] = true
		}
	}
	return slices.Collect(maps.Keys(f.names)), nil
}
