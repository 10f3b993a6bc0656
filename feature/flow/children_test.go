package flow

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/flow/store"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/wiretap"
)

// requestCancellations does what the cancellation of a parent of each flow would.
func (f *fixture) requestCancellations() {
	f.exec("insert into waggle.child_cancellation (tenant, id, requested_at) select tenant, id, now() from waggle.flow")
}

func (f *fixture) submitAs(id string, stages ...string) {
	plan := planOf(stages...)
	plan.ID = id
	f.submit(plan)
}

func TestTheChildrenOfManyParentsAreCancelledTogether(t *testing.T) {
	f := newFixture(t)
	const flows = 30
	for i := range flows {
		f.submitAs(fmt.Sprint("child-", i), "a 1 2", "b 3")
	}
	f.requestCancellations()
	f.exec(`insert into waggle.child_cancellation (tenant, id, requested_at)
		select tenant, 'unsubmitted', now() from waggle.flow limit 1`)
	f.submitAs("unrelated", "a 4")

	tap := wiretap.New(t, f.URL)
	f.must((&childCanceller{Service: openFixture(t, tap.URL(), nil).Service}).poll(t.Context()))
	require.Equal(t, 1, tap.Count("enable_cancels"))
	require.Equal(t, 1, tap.Count("running_jobs"))
	require.Zero(t, f.count("child_cancellation"))
	require.Equal(t, flows+1, f.count("flow where cancelled"))
	require.Equal(t, flows, f.count("flow where xmin = (select xmin from waggle.flow where id = 'child-0')"))
	f.pop("a", "4")
}

func TestAChildThatCannotBeCancelledKeepsOnlyItsOwnRequest(t *testing.T) {
	f := newFixture(t)
	f.submitAs("stuck", "a 1")
	f.submitAs("other", "b 2")
	f.requestCancellations()
	f.exec(`do $$ begin
		execute format('alter table waggle.cancelled_message add constraint stuck check (group_id <> %s)',
			(select group_id from waggle.flow_job where queue = 'a'));
	end $$`)

	children := &childCanceller{Service: f.Service}
	_, err := children.poll(t.Context())
	require.Error(t, err)
	require.Equal(t, 1, f.count("child_cancellation"))
	require.Equal(t, 1, f.count("child_cancellation where id = 'stuck'"))

	f.exec("alter table waggle.cancelled_message drop constraint stuck")
	f.must(children.poll(t.Context()))
	require.Zero(t, f.count("child_cancellation"))
	f.pop("a")
}

func TestABatchOfChildrenHasAtMostTheJobsOfOneFlow(t *testing.T) {
	t.Parallel()
	of := func(stageSizes ...int) *store.Flow { return &store.Flow{StageSizes: stageSizes} }
	require.Equal(t, 2, cancelBatchSize([]*store.Flow{of(1, 4999), of(5000), of(1)}))
	require.Equal(t, 1, cancelBatchSize([]*store.Flow{of(taskinfo.MaxFlowJobs), of(1)}))
}
