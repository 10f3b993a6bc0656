package flow

import (
	"context"
	"fmt"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/job"
	"waggle/internal/testkit/featuretest"
)

func TestFlowsBelongToTheirTenant(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1"))
	other := uuid.New()

	_, err := f.Status(t.Context(), other, "f", job.Wait{})
	require.ErrorIs(t, err, ErrNotFound)
	_, err = f.Submit(t.Context(), other, "", planOf("a 1"))
	require.ErrorContains(t, err, "stages[0].jobs[0].group")

	for _, state := range []client.FlowState{"", client.FlowRunning} {
		for owner, want := range map[uuid.UUID]int{tenant: 1, other: 0} {
			page, err := f.List(t.Context(), owner, client.FlowQuery{State: state, Limit: 10})
			require.NoError(t, err)
			require.Len(t, page.Rows, want)
		}
	}
}

func TestAListIsFilteredAndPaged(t *testing.T) {
	f := newFixture(t)
	for _, id := range []string{"a1", "b2", "a3", "b4", "b5"} {
		plan := planOf(id[:1] + " 1")
		plan.ID = id
		f.submit(plan)
	}

	query := client.FlowQuery{Queue: "a", Limit: 1}
	for _, want := range []string{"a3", "a1"} {
		page, err := f.List(t.Context(), tenant, query)
		require.NoError(t, err)
		require.Equal(t, want, page.Rows[0].ID)
		query.After = page.NextAfter
	}
	require.Empty(t, query.After)
}

func TestAFlowNeedsGrantsForAllItsQueues(t *testing.T) {
	f := newFixture(t)
	onlyA := featuretest.Granted(t, "manage:a")
	_, err := f.Submit(onlyA, tenant, "", planOf("a 1", "b 2"))
	require.ErrorContains(t, err, "produce:b")
	_, err = f.Submit(t.Context(), tenant, "", planOf("a 1", "missing 2"))
	require.ErrorContains(t, err, "stages[1].jobs[0].group")
	f.pop("a")

	f.submit(planOf("a 1", "b 2"))
	_, err = f.Status(onlyA, tenant, "f", job.Wait{})
	require.ErrorContains(t, err, "inspect:")
	page, err := f.List(onlyA, tenant, client.FlowQuery{Limit: 10})
	require.NoError(t, err)
	require.Empty(t, page.Rows)

	producer := featuretest.Granted(t, "manage:a", "produce:b")
	_, err = f.Cancel(producer, tenant, "ben", "f")
	require.ErrorIs(t, err, job.ErrNotOwned)
	f.must(f.Cancel(producer, tenant, "ana", "f"))

	f.exec("update waggle.flow set owner = ''")
	_, err = f.Cancel(producer, tenant, "", "f")
	require.ErrorIs(t, err, job.ErrNotOwned)
}

func TestOnlyTheLeaseReadsAJobsInputs(t *testing.T) {
	f := newFixture(t)
	f.submit(planOf("a 1", "b 2", "b 3"))
	f.complete("7", f.pop("a", "1")...)
	f.follow()
	lease := uuid.MustParse(f.pop("b", "2")[0].Lease)
	read := func(granted string, holder Holder) (JobPage, error) {
		return f.Inputs(featuretest.Granted(t, granted), tenant, "f", holder, client.FlowJobQuery{Limit: 10})
	}

	page, err := read("consume:b@tasks", Holder{1, lease})
	require.NoError(t, err)
	require.Equal(t, "7", string(page.Rows[0].Result))

	_, err = read("consume:b@other", Holder{1, lease})
	require.ErrorContains(t, err, "lacks the grant")
	for _, holder := range []Holder{{1, uuid.New()}, {2, lease}, {0, uuid.Nil}} {
		_, err = read("consume:*", holder)
		require.ErrorIs(t, err, errLeaseLost)
	}
	f.endLeases()
	_, err = read("consume:*", Holder{1, lease})
	require.ErrorIs(t, err, errLeaseLost)
}

func TestWaitingStagesAndOutcomesAreEncrypted(t *testing.T) {
	keyless := newFixture(t)
	f := openFixture(t, keyless.URL, featuretest.Keyring(t))
	f.Configure(t, "b", map[string]any{"encryptionEnabled": true})
	const secret = `"secret"`
	const inClear = "flow_job where position('secret' in body) > 0"

	_, err := keyless.Submit(t.Context(), tenant, "", planOf("a 1", "b "+secret))
	require.ErrorContains(t, err, "has no key")
	f.submit(planOf("a 1", "b "+secret))
	require.Zero(t, f.count(inClear))

	keyless.complete("", keyless.pop("a", "1")...)
	keyless.follow()
	require.Contains(t, f.status(client.FlowRunning).Blocked, "--encryption-keys-file")
	f.poll()
	f.complete(secret, f.pop("b", secret)...)

	_, err = keyless.poller.poll(t.Context())
	require.Error(t, err)
	f.poll()
	require.Equal(t, secret, string(f.outcomes(1)[0].Result))
	require.Zero(t, f.count(inClear))
}

func TestFlowsAndTheirQueuesAreLimited(t *testing.T) {
	f := newFixture(t)
	wide := planOf("a")
	for i := range maxQueues + 1 {
		wide.Stages[0].Jobs = append(wide.Stages[0].Jobs, planOf(fmt.Sprint(i, " 1")).Stages[0].Jobs...)
	}
	_, err := f.Submit(t.Context(), tenant, "", wide)
	require.ErrorContains(t, err, "100 different queues")

	f.gate = feature.NewGate(f.env, 1, func(ctx context.Context, owner uuid.UUID) (int64, error) {
		return store.CountRunning(ctx, f.env.DB, owner)
	})
	plan := planOf("a 1")
	f.submit(plan)
	f.submit(plan)
	plan.ID = "second"
	_, err = f.Submit(t.Context(), tenant, "", plan)
	require.ErrorIs(t, err, errQuota)
}
