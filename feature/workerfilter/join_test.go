package workerfilter

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/internal/domain/tally"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// group is the group g of the queue q.
type group struct {
	t        *testing.T
	plane    *featuretest.Plane
	registry *Registry
}

func newGroup(t *testing.T) *group {
	t.Parallel()
	plane := featuretest.New(t)
	registry := &Registry{DB: plane.Env.DB, Groups: plane.Env.Broker, rollCallTime: time.Millisecond}
	return &group{t: t, plane: plane, registry: registry}
}

func joiner(topics string, replace bool) Joiner {
	return Joiner{
		Tenant: broker.DefaultTenant, Queue: "q", Group: "g",
		Filter:      client.GroupFilter{Topics: strings.Fields(topics)},
		JoinOptions: client.JoinOptions{Mode: "all", Replace: replace},
	}
}

func (g *group) join(j Joiner) {
	g.t.Helper()
	_, err := g.registry.Join(g.t.Context(), j)
	require.NoError(g.t, err)
}

func (g *group) requireTopics(want string) {
	g.t.Helper()
	filters, err := g.registry.List(g.t.Context(), broker.DefaultTenant, "q", "g")
	require.NoError(g.t, err)
	require.Equal(g.t, want, strings.Join(filters.Stored.Topics, " "))
}

// refusal runs an attempt to join, and gives signs of life until it is refused.
func (g *group) refusal(attempt func(*Registry) error, showLife func()) *ConflictError {
	g.t.Helper()
	ended := make(chan error, 1)
	patient := &Registry{DB: g.registry.DB, Groups: g.registry.Groups, rollCallTime: testkit.Timeout}
	go func() { ended <- attempt(patient) }()
	testkit.Eventually(g.t, "the attempt has ended", func() bool {
		showLife()
		return len(ended) > 0
	})

	var conflict *ConflictError
	require.ErrorAs(g.t, <-ended, &conflict)
	return conflict
}

func (g *group) joining(j Joiner) func(*Registry) error {
	return func(r *Registry) error {
		_, err := r.Join(g.t.Context(), j)
		return err
	}
}

// popOnAPeer acts as another broker on which a consumer of the group has just popped.
func (g *group) popOnAPeer() {
	found, err := g.registry.find(g.t.Context(), broker.DefaultTenant, "q", "g")
	require.NoError(g.t, err)

	var sheet tally.Sheet
	sheet.See(tally.Group{Queue: found.Queue, Name: "g"}, tally.Worker{Name: "first:1"})
	require.NoError(g.t, AnswerRollCalls(g.t.Context(), g.registry.DB, &sheet))
}

func TestOnlyALiveConsumerKeepsAnotherFilterOut(t *testing.T) {
	g := newGroup(t)
	g.join(joiner("order", false))
	conflict := g.refusal(g.joining(joiner("user", false)), g.popOnAPeer)
	require.ErrorContains(t, conflict, `has topics ["user"], but the live consumer "first:1"`)
	require.ErrorContains(t, conflict, `has topics ["order"]`)

	other := joiner("user", false)
	other.Tenant = uuid.New()
	g.join(other)
	g.requireTopics("order")

	g.join(joiner("user", false))
	g.requireTopics("user")
	g.join(joiner("", false))
	g.requireTopics("")
}

func TestAWorkerThatOnlyAnnouncesIsLive(t *testing.T) {
	for _, topics := range []string{"user", ""} {
		t.Run(topics, func(t *testing.T) {
			g := newGroup(t)
			first := joiner("order", false)
			g.join(first)
			conn := testkit.ConnectTo(t, g.plane.URL)
			announce := func() {
				testkit.RunSQL(t, conn, "update waggle.group_worker set seen_at = seen_at - interval '5 seconds'"+
					" where name = 'busy' and seen_at < now() - interval '1 second'")
				_, err := g.registry.Announce(t.Context(), first.Tenant, "q", "g", "busy", first.Filter)
				require.NoError(t, err)
			}
			require.Equal(t, first.Filter, g.refusal(g.joining(joiner(topics, false)), announce).Live)
		})
	}
}

func TestAConsumerThatOnlyHoldsALeaseIsLive(t *testing.T) {
	for _, mode := range []broker.Delivery{broker.PerPartition, broker.PerKey} {
		t.Run(string(mode), func(t *testing.T) {
			g := newGroup(t)
			item := broker.PushItem{Queue: "q", Partition: "p", TransactionID: "1", Payload: []byte("1")}
			g.plane.Env.Broker.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})
			answer, err := g.plane.Env.Broker.Pop(t.Context(), broker.PopRequest{
				Tenant: broker.DefaultTenant, Queue: "q", Group: "g", SubscriptionMode: "all", Delivery: mode,
				Batch: 1, Partitions: 1, LeaseSeconds: 3600,
			})
			require.NoError(t, err)
			defer answer.Release()

			require.ErrorContains(t, g.joining(joiner("user", false))(g.registry), "holds a lease")
		})
	}
}

func TestAnOldWorkerCannotUndoADeploy(t *testing.T) {
	for _, next := range []string{"new", ""} {
		t.Run(next, func(t *testing.T) {
			g := newGroup(t)
			g.join(joiner("old", true))
			g.join(joiner(next, true))

			for _, replace := range []bool{false, true} {
				conflict := g.refusal(g.joining(joiner("old", replace)), g.popOnAPeer)
				require.ErrorContains(t, conflict, "replaced in the last hour")
			}
			unjoined := func(r *Registry) error { return r.CheckUnjoined(t.Context(), joiner("old", false)) }
			require.ErrorContains(t, g.refusal(unjoined, g.popOnAPeer), "waggle group configure")
			g.requireTopics(next)
		})
	}
}

func TestAWorkerWithoutAFilterAcceptsThatOfAnOperator(t *testing.T) {
	g := newGroup(t)
	g.join(joiner("order", false))
	require.NoError(t, g.registry.Disown(t.Context(), broker.DefaultTenant, "q", "g"))
	g.join(joiner("", false))
	g.requireTopics("order")
}

func TestWorkersThatDoNotJoinCanStartTogether(t *testing.T) {
	g := newGroup(t)
	g.join(joiner("old", false))
	next := joiner("new", false)

	ended := make(chan error, 1)
	patient := &Registry{DB: g.registry.DB, rollCallTime: testkit.Timeout}
	go func() { ended <- patient.CheckUnjoined(t.Context(), next) }()
	testkit.Eventually(t, "the roll call has begun", func() bool {
		calls, err := store.OpenRollCalls(t.Context(), g.registry.DB, 1)
		return err == nil && len(calls) > 0
	})

	g.join(joiner("new", true))
	require.NoError(t, <-ended)
}

func TestMarksEndWithTheirGroup(t *testing.T) {
	g := newGroup(t)
	kept, ofOtherTenant := joiner("order", false), joiner("order", false)
	kept.Group, ofOtherTenant.Tenant = "kept", uuid.New()
	for _, j := range []Joiner{joiner("order", false), kept, ofOtherTenant} {
		g.join(j)
	}
	_, err := g.registry.Announce(t.Context(), kept.Tenant, "q", kept.Group, "worker", kept.Filter)
	require.NoError(t, err)

	fenced, _ := g.plane.Lead(t)
	expire := func() int64 {
		rows, _, err := Expire(t.Context(), fenced)
		require.NoError(t, err)
		return rows
	}
	require.Zero(t, expire())

	_, err = g.registry.DB.DeleteGroup(t.Context(), pg.QueueName{Tenant: broker.DefaultTenant, Name: "q"}, "g", true)
	require.NoError(t, err)
	require.EqualValues(t, 2, expire())
}

func TestOfWorkersThatStartTogetherOneCreatesTheGroup(t *testing.T) {
	g := newGroup(t)
	errs := make([]error, 4)
	var storing sync.WaitGroup
	for i := range errs {
		storing.Go(func() {
			own := joiner(strings.Repeat("a", i+1), false)
			errs[i] = g.registry.storeFilter(t.Context(), own, client.GroupFilter{})
		})
	}
	storing.Wait()

	stored := 0
	for _, err := range errs {
		if err == nil {
			stored++
		} else {
			require.ErrorIs(t, err, broker.ErrFilterChanged)
		}
	}
	require.Equal(t, 1, stored)
}
