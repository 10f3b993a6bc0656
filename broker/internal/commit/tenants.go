package commit

import "github.com/google/uuid"

// tenantQueues takes turns between tenants: within one, groups leave in the order they came.
type tenantQueues struct {
	byTenant map[uuid.UUID]*tenantQueue
	turns    []*tenantQueue
	at       int
}

type tenantQueue struct {
	tenant uuid.UUID
	groups []*Batch
	head   int
}

func (t *tenantQueues) of(tenant uuid.UUID) *tenantQueue {
	q := t.byTenant[tenant]
	if q == nil {
		if t.byTenant == nil {
			t.byTenant = map[uuid.UUID]*tenantQueue{}
		}
		q = &tenantQueue{tenant: tenant}
		t.byTenant[tenant] = q
		t.turns = append(t.turns, q)
	}
	return q
}

func (t *tenantQueues) add(g *Batch) {
	q := t.of(g.queue.Tenant)
	if q.head > 64 && q.head > len(q.groups)/2 {
		// What has left takes more room than what is there.
		n := copy(q.groups, q.groups[q.head:])
		clear(q.groups[n:])
		q.groups, q.head = q.groups[:n], 0
	}
	q.groups = append(q.groups, g)
}

// addFront puts the groups before all others of their tenants, in the order given.
func (t *tenantQueues) addFront(groups []*Batch) {
	byTenant := map[uuid.UUID][]*Batch{}
	for _, g := range groups {
		byTenant[g.queue.Tenant] = append(byTenant[g.queue.Tenant], g)
	}
	for tenant, first := range byTenant {
		q := t.of(tenant)
		if q.head >= len(first) {
			q.head -= len(first)
			copy(q.groups[q.head:], first)
			continue
		}
		q.groups, q.head = append(first, q.groups[q.head:]...), 0
	}
}

// next takes one group of the tenant whose turn it is; nil when nothing waits.
func (t *tenantQueues) next() *Batch {
	if len(t.turns) == 0 {
		return nil
	}
	t.at %= len(t.turns)
	q := t.turns[t.at]
	g := q.groups[q.head]
	q.groups[q.head] = nil
	q.head++
	if q.head == len(q.groups) {
		delete(t.byTenant, q.tenant)
		t.turns = append(t.turns[:t.at], t.turns[t.at+1:]...)
		return g
	}
	t.at++
	return g
}

// nextOfUpload takes the next group if it shares an upload with the one that has just been taken, which may be nil.
func (t *tenantQueues) nextOfUpload(taken *Batch) *Batch {
	if taken == nil || taken.upload == nil {
		return nil
	}
	q := t.byTenant[taken.queue.Tenant]
	if q == nil || q.groups[q.head].upload != taken.upload {
		return nil
	}

	t.at-- // the tenant keeps its turn
	return t.next()
}
