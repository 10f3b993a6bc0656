package commit

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"waggle/broker/internal/catalog"
)

func TestTenantsTakeTurns(t *testing.T) {
	t.Parallel()
	var q tenantQueues
	a, b := uuid.UUID{1}, uuid.UUID{2}
	group := func(tenant uuid.UUID, n int) *Batch {
		return &Batch{queue: &catalog.Queue{QueueKey: catalog.QueueKey{Tenant: tenant, Name: ""}}, bytes: n}
	}
	for i := range 100 {
		q.add(group(a, i))
	}
	q.add(group(b, 1000))
	q.add(group(b, 1001))
	q.addFront([]*Batch{group(a, -2), group(a, -1)})
	var got []int
	for g := q.next(); g != nil; g = q.next() {
		got = append(got, g.bytes)
	}
	require.Equal(t, []int{-2, 1000, -1, 1001, 0, 1}, got[:6], "the other tenant does not wait behind a hundred")
	require.Len(t, got, 104)
	require.Empty(t, q.byTenant)
}

// Whatever comes and goes: each tenant's groups keep their order, none is lost, and what has left takes no memory.
func TestTenantQueuesKeepOrder(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var q tenantQueues
		model := map[uuid.UUID][]*Batch{}
		taken := []*Batch{}
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			tenant := uuid.UUID{byte(rapid.IntRange(1, 3).Draw(t, "tenant"))}
			switch rapid.IntRange(0, 4).Draw(t, "step") {
			case 0, 1:
				g := &Batch{queue: &catalog.Queue{QueueKey: catalog.QueueKey{Tenant: tenant, Name: ""}}}
				q.add(g)
				model[tenant] = append(model[tenant], g)
			case 2, 3:
				g := q.next()
				if g == nil {
					for _, left := range model {
						require.Empty(t, left)
					}
					continue
				}
				of := g.queue.Tenant
				require.Same(t, model[of][0], g)
				model[of] = model[of][1:]
				taken = append(taken, g)
			default:
				n := min(len(taken), rapid.IntRange(0, 5).Draw(t, "back"))
				back := taken[len(taken)-n:]
				taken = taken[:len(taken)-n]
				q.addFront(back)
				for i := len(back) - 1; i >= 0; i-- {
					of := back[i].queue.Tenant
					model[of] = append([]*Batch{back[i]}, model[of]...)
				}
			}
		}
		for _, queue := range q.byTenant {
			require.LessOrEqual(t, cap(queue.groups), 2000)
		}
	})
}
