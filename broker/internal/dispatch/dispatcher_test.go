package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/fixture"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// idleDispatcher has no database, and does nothing by itself.
func idleDispatcher(t testing.TB) *Dispatcher { return dispatcherOn(fixture.NewIdle(t)) }

// dispatcherOn returns a dispatcher that is not started, so it neither polls nor submits claims.
func dispatcherOn(base *fixture.Base) *Dispatcher {
	d := New(Config{
		DB: base.DB, Logger: zap.NewNop(), Hints: contract.NoHints{}, Tasks: base.Tasks, Clock: base.Clock,
		Catalog: base.Catalog, Segments: base.Segments, AnswerBytes: 1, Timing: DefaultTiming(),
	})
	d.logs = logread.New(logread.Config{})
	return d
}

func callFor(req contract.PopRequest) *Call {
	req.Batch = max(req.Batch, 1)
	return NewCall(Request{PopRequest: req}, time.Now(), nil)
}

// bench is a loaded set with partition delivery, whose claims the test answers.
type bench struct {
	*Dispatcher
	t      *testing.T
	set    *ReadySet
	claims chan *partitionClaim
}

func newBench(t *testing.T) *bench {
	t.Parallel()
	b := &bench{Dispatcher: idleDispatcher(t), t: t, claims: make(chan *partitionClaim, 100)}
	b.partitions.submit = func(claim commit.Claim) { b.claims <- claim.(*partitionClaim) }

	q := &catalog.Queue{ID: 1, QueueKey: catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}}
	q.Options = options.Default
	b.set = b.addSet(q, "g", pg.Group{ID: 1})
	b.set.loading.hasFirstPage = true
	return b
}

func (b *bench) partition(name string) *catalog.Partition {
	return b.catalog.StorePartition(0, pg.Partition{ID: int64(name[0]), Queue: 1, Name: name})
}

// push announces offsets 0 to 9 of each partition.
func (b *bench) push(partitions ...string) {
	for _, name := range partitions {
		b.Flushes().Appended(b.set.queue, b.partition(name), 0, 9, nil)
	}
}

// pop puts a call in line.
func (b *bench) pop(req contract.PopRequest) *Call {
	c := callFor(req)
	b.mu.Lock()
	defer b.unlock()
	require.NoError(b.t, b.admit(c, []*ReadySet{b.set}))
	return c
}

// nextClaim requires the next claim to be for the call, and to try those partitions.
func (b *bench) nextClaim(c *Call, partitions ...string) *partitionClaim {
	b.t.Helper()
	require.NotEmpty(b.t, b.claims)
	claim := <-b.claims
	require.Same(b.t, c, claim.Call)

	var names []string
	for i := range claim.rows {
		names = append(names, claim.Partition(i).Name)
	}
	require.Equal(b.t, partitions, names)
	return claim
}

func (b *bench) phaseOf(c *Call) phase {
	b.mu.Lock()
	defer b.unlock()
	return c.phase
}

var (
	longPoll   = contract.PopRequest{Wait: true}
	taken      = []pg.Claiming{{Outcome: pg.Claimed, Last: 4, Newest: 9}}
	empty      = []pg.Claiming{{Outcome: pg.Empty, Newest: 9}}
	oneMessage = delivery.Span{First: 0, End: 1}
)
