// Package joblist lists and searches the jobs of one app's tasks, or of all.
//
// There is no row or index per job, and contents may be encrypted. A list is therefore a scan, which decodes messages
// in the broker and compares them with the filters. Each request does a bounded part of it, and returns a cursor.
//
// The scan has two phases. The first merges the delayed and the suspended jobs by due time. The second leaves out the
// suspended ones, and merges these sources, newest first:
//
//   - the log of all partitions of each app's three queues
//   - the dead letters and replays of the group tasks, which can outlast their messages
//   - the timers that could not fire
//   - the jobs that were cancelled while they were delayed, which the group's history keeps
//
// A dead letter has the position of its message, so the merge yields such a job once. Positions never change, and new
// jobs do not shift them. Only a job that is suspended or woken between two requests changes its phase, and can then be
// missed or listed twice.
//
// A state filter selects the sources, and the offsets that are read from the log (states.go). Those may include jobs in
// other states: the state of each match is then read as for a status, and decides.
package joblist

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/feature/joblist/store"
	"waggle/feature/taskregistry"
	statstore "waggle/feature/taskstats/store"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/textsearch"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// requestTimeout ends a request whose statements are too slow for its limits to apply.
const requestTimeout = 15 * time.Second

// limits bound one request. It examines one job whatever they are, so that a repeated scan always ends.
type limits struct {
	// duration counts from the first job, and is checked before each read.
	duration time.Duration
	// jobs bounds the jobs that are examined, and bytes their decoded contents.
	jobs, bytes int
	// fewTimers is up to how many timers an app's own are sorted.
	fewTimers int
	// openRows is up to how many rows of a group's open messages are read.
	openRows int
	// queues bounds those of a list of all apps.
	queues int
}

var defaultLimits = limits{
	duration: time.Second, jobs: 500_000, bytes: 256 << 20, fewTimers: 5000, openRows: 200_000, queues: 600,
}

// Lister lists jobs. It has no state, and is safe for concurrent use.
type Lister struct {
	jobs    *job.Service
	objects *objectread.Reader
	limits  limits
}

// New returns a lister. objects is nil for a broker without an object store.
func New(jobs *job.Service, objects *objectread.Reader) *Lister {
	return &Lister{jobs: jobs, objects: objects, limits: defaultLimits}
}

// Page is the result of one request, in the form of the HTTP API.
type Page struct {
	// Rows can be fewer than the limit, or none, although the list is truncated.
	Rows []*Row `json:"rows"`
	// Truncated says that there may be more.
	Truncated bool `json:"truncated"`
	// NextAfter continues a truncated list.
	NextAfter string `json:"nextAfter"`
	// Unreadable counts the jobs whose content the filters needed, but which could not be decrypted or downloaded.
	Unreadable int `json:"unreadable,omitempty"`
}

// List returns the next jobs that match, from the queues that the caller may inspect. Its errors include
// a *feature.Error that names an invalid field, and a *grant.MissingError for an app of which it may inspect none.
func (l *Lister) List(ctx context.Context, tenant uuid.UUID, query Query) (*Page, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	start, err := query.check()
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	queues, err := l.findQueues(ctx, tenant, query.App)
	if err != nil {
		return nil, err
	}

	s := &scan{
		Lister: l, db: l.jobs.Env().DB, tenant: tenant, queues: queues, query: query, plan: planOf(query.State),
		cursor: start, listedDue: map[uuid.UUID]bool{}, page: Page{Rows: []*Row{}},
		pattern: textsearch.New(query.Contains),
	}
	if err := s.run(ctx); err != nil {
		return nil, err
	}
	return &s.page, nil
}

func (l *Lister) findQueues(ctx context.Context, tenant uuid.UUID, app string) ([]*store.Queue, error) {
	names, err := l.queueNames(ctx, tenant, app)
	if err != nil {
		return nil, err
	}

	db := l.jobs.Env().DB
	queues, err := store.FindQueues(ctx, db, tenant, names)
	for _, queue := range queues {
		if queue.Delivery == string(broker.PerPartition) {
			return nil, job.ErrByPartition
		}
	}
	return queues, err
}

// queueNames returns the queues that the caller may inspect, of one app or of all.
func (l *Lister) queueNames(ctx context.Context, tenant uuid.UUID, app string) ([]string, error) {
	if app != "" {
		return taskregistry.GrantedQueues(ctx, app, grant.ToInspect)
	}

	queues, err := statstore.TenantQueues(ctx, l.jobs.Env().DB, tenant, grant.Inspectable(ctx), l.limits.queues+1)
	if err != nil {
		return nil, err
	}
	if len(queues) > l.limits.queues {
		return nil, job.Invalid("app is required, because all apps together have more than %d queues", l.limits.queues)
	}

	names := make([]string, len(queues))
	for i, queue := range queues {
		names[i] = queue.Name
	}
	return names, nil
}
