package broker

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/grant"
	"waggle/pg"
)

// discovery is pg.Discovery in a form that can be compared.
type discovery struct {
	tenant          uuid.UUID
	namespace, task string
}

func (r *PopRequest) discovery() discovery {
	text := func(s *string) string {
		if s == nil {
			return "\x00" // no name
		}
		return *s
	}
	return discovery{r.Tenant, text(r.Namespace), text(r.Task)}
}

// discover opens the sets of all queues of the namespace and task. There may be none: then the call waits for one.
func (b *Broker) discover(ctx context.Context, call *popCall) ([]*readySet, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	req := &call.req
	for _, text := range []**string{&req.Namespace, &req.Task} {
		if *text != nil {
			storable := storableText(**text)
			*text = &storable
		}
	}
	before := b.catalog.lastGeneration()
	rows, err := b.db.DiscoverQueues(ctx, pg.Discovery{Tenant: req.Tenant, Namespace: req.Namespace, Task: req.Task})
	if err != nil {
		return nil, unavailable(err)
	}
	call.discovered, call.leftOut = pg.Fingerprint(rows), nil
	patience := time.Now().Add(registerPatience)
	var sets []*readySet
	var slow func() (*readySet, error)
	access := grant.From(ctx)
	for _, row := range rows {
		if !access.Allows(grant.ToConsume(row.Name, req.Group)) {
			continue
		}
		q, req := b.catalog.storeFound(pg.HistoryOf(ctx), row.Queue, before), call.req
		if q.made.After(call.arrived) {
			b.startBefore(&req)
		}
		if req.registerBy = time.Now().Add(registerPatience / 20); patience.After(req.registerBy) {
			req.registerBy = patience
		}
		registrations := q.activity.registrations.Load()
		set, err := b.openGroup(ctx, q, req)
		switch {
		case errors.Is(err, errGone):
		case errors.Is(err, errRegistering): // the queue is large, or locked
			call.leftOut = append(call.leftOut, leftOut{q.activity, registrations})
			req.registerBy = time.Time{}
			slow = func() (*readySet, error) { return b.openGroup(ctx, q, req) }
		case err != nil:
			return nil, err
		default:
			sets = append(sets, set)
		}
	}
	if len(sets) == 0 && slow != nil { // there is nothing else to wait for
		set, err := slow()
		return []*readySet{set}, err
	}
	return sets, nil
}

// leftOut is a queue that a discovery did not wait for, and how many registrations had ended there.
type leftOut struct {
	activity      *activity
	registrations int64
}

// registerPatience is how long a pop of several queues waits for registrations of its group: those that take longer must not take all the
// time that there is. After that, each has a twentieth of it.
const registerPatience = time.Second
