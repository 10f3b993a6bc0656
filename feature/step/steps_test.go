package step

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func (f *fixture) read(j delivered) []stepinfo.Step {
	f.t.Helper()
	steps, err := f.Read(f.t.Context(), f.tenant, normal, j.Key)
	require.NoError(f.t, err)
	return steps
}

func TestTheFirstResultOfAStepStays(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	f.store(j, stepOf("z", `{"a": 1}`))
	f.store(j, stepOf("a", ""))
	f.ack(j, broker.AckFailed, "")

	j = f.pop("1")
	require.JSONEq(t, `{"a":1}`, string(f.store(j, stepOf("z", "2")).Value))
	steps := f.read(j)
	require.Equal(t, []string{"z", "a"}, []string{steps[0].Name, steps[1].Name})
	require.Nil(t, steps[1].Value)
	require.Empty(t, f.read(f.start("2")))

	_, err := f.Store(t.Context(), j.Holder, sleep("z"))
	require.ErrorContains(t, err, "with the kind step, not sleep")
}

func TestALostLeaseStoresNothing(t *testing.T) {
	f := newFixture(t)
	first := f.start("1")
	other := f.start("2")
	f.ack(first, broker.AckRetry, "")
	f.pop("1")
	borrowed := first.Holder
	borrowed.Lease = other.Lease
	foreign := other.Holder
	foreign.Tenant = uuid.New()

	for _, holder := range []Holder{first.Holder, borrowed, foreign} {
		_, err := f.Store(t.Context(), holder, stepOf("s", "1"))
		require.ErrorIs(t, err, ErrLeaseLost)
		_, err = f.Suspend(t.Context(), holder, "s")
		require.ErrorIs(t, err, ErrLeaseLost)
	}

	f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
		update waggle.open_message set due_at = now()`)
	_, err := f.Store(t.Context(), other.Holder, stepOf("s", "1"))
	require.ErrorIs(t, err, ErrLeaseLost)
	require.Zero(t, f.count("job_step")+f.count("replay"))
}

func TestStepsNeedTheTenantAndTheConsumeGrant(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	consumer := featuretest.Granted(t, "consume:shop.normal@tasks")
	f.must(f.Store(consumer, j.Holder, stepOf("s", "1")))
	f.must(f.Read(consumer, f.tenant, normal, j.Key))
	require.Empty(t, f.as(uuid.New()).read(j))

	outsider := featuretest.Granted(t, "produce:*", "inspect:*", "consume:shop.low")
	_, err := f.Store(outsider, j.Holder, stepOf("t", "1"))
	require.ErrorContains(t, err, "consume:")
	_, err = f.Suspend(outsider, j.Holder, "s")
	require.ErrorContains(t, err, "consume:")
	_, err = f.Read(outsider, f.tenant, normal, j.Key)
	require.ErrorContains(t, err, "consume:")

	queues, keys := []string{normal, normal, "shop.low"}, []uuid.UUID{j.Key, uuid.New(), j.Key}
	without, err := f.WithoutSteps(consumer, f.tenant, queues, keys)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true, false}, without)
	without, err = f.WithoutSteps(consumer, uuid.New(), queues, keys)
	require.NoError(t, err)
	require.Equal(t, []bool{true, true, false}, without)
}

func TestOnlyTasksHaveSteps(t *testing.T) {
	f := newFixture(t)
	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: f.tenant, Queue: "plain", Group: "tasks", Delivery: new(broker.PerKey), SubscriptionMode: "all",
	}))
	item := itemOf("1")
	item.Queue = "plain"
	f.push(item)

	_, err := f.Store(t.Context(), f.popFrom("plain")[0].Holder, stepOf("s", "1"))
	require.ErrorIs(t, err, errNoTask)
}

func TestStepsNeedTheMigration(t *testing.T) {
	t.Parallel()
	f := openFixture(t, pgtest.New(t).URL, nil)

	_, err := f.Read(t.Context(), f.tenant, normal, uuid.New())
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	_, err = f.Send(t.Context(), f.tenant, Signal{App: "shop", Name: "s"})
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	f.lead()
}

func TestTheStepsOfAJobAreLimited(t *testing.T) {
	f := newFixture(t)
	many := f.start("1")
	f.store(many, stepOf("first", "1"))
	f.exec(fmt.Sprint("update waggle.stepped_job set steps = ", stepinfo.MaxSteps-1))
	f.store(many, stepOf("last", "1"))
	_, err := f.Store(t.Context(), many.Holder, sleep("more"))
	require.ErrorIs(t, err, ErrLimit)
	f.store(many, stepOf("first", "1"))

	large := f.start("2")
	value := `"` + strings.Repeat("a", jobinfo.MaxResultBytes-2) + `"`
	f.send("early", value)
	f.store(large, signalWait("early"))
	f.await(large, signalWait("late"))
	f.send("late", value)
	f.follow()
	large = f.pop("2")
	for i := range stepinfo.MaxBytes/len(value) - 2 {
		f.store(large, stepOf(fmt.Sprint(i), value))
	}
	_, err = f.Store(t.Context(), large.Holder, stepOf("more", "1"))
	require.ErrorIs(t, err, ErrLimit)
}

func TestAJobThatItsWaitsTakeFarOverTheLimitIsNotRead(t *testing.T) {
	f := newFixture(t)
	j := f.start("1")
	value := `"` + strings.Repeat("a", jobinfo.MaxResultBytes-2) + `"`
	fitting := 2 * stepinfo.MaxBytes / len(value)
	for i := range fitting + 1 {
		f.store(j, signalWait(fmt.Sprint(i)))
	}
	for i := range fitting {
		f.send(fmt.Sprint(i), value)
	}
	f.follow()
	require.Len(t, f.read(j), fitting+1)

	f.send(fmt.Sprint(fitting), "1")
	f.follow()
	_, err := f.Read(t.Context(), f.tenant, normal, j.Key)
	require.ErrorIs(t, err, ErrLimit)
}

func TestStepsFollowAReplayAndShowInTheStatus(t *testing.T) {
	t.Parallel()
	for _, scope := range []broker.ReplayScope{broker.ScopeGroup, broker.ScopeQueue} {
		t.Run(fmt.Sprint(scope), func(t *testing.T) {
			f := newFixture(t)
			j := f.start("1")
			f.store(j, stepOf("small", "7"))
			f.store(j, stepOf("large", `"`+strings.Repeat("a", maxShownBytes)+`"`))
			f.ack(j, broker.AckDLQ, "")
			f.replay(scope)

			again := f.pop("1")
			require.Len(t, f.read(again), 2)
			steps := f.status(j, jobinfo.Leased).Steps
			require.Equal(t, "7", string(steps[0].Value))
			require.True(t, steps[1].ValueOmitted)
			require.Nil(t, steps[1].Value)
		})
	}
}

func TestValuesAreEncrypted(t *testing.T) {
	keyless := newFixture(t)
	f := keyless.peer(featuretest.Keyring(t))
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	const secret = `"secret"`

	j := f.start(secret)
	f.store(j, stepOf("s", secret))
	_, err := keyless.Store(t.Context(), j.Holder, stepOf("t", secret))
	require.ErrorContains(t, err, "--encryption-keys-file")
	_, err = keyless.Send(t.Context(), f.tenant, Signal{App: "shop", Name: "paid", Value: []byte(secret)})
	require.ErrorContains(t, err, "--encryption-keys-file")
	f.await(j, signalWait("paid"))
	f.send("paid", secret)
	f.must(f.Send(t.Context(), f.tenant, Signal{App: "undeclared", Name: "paid", Value: []byte(secret)}))
	f.follow()

	require.Zero(t, f.count("job_step where position('secret' in body) > 0"))
	require.Zero(t, f.count("signal where position('secret' in body) > 0"))
	require.Zero(t, f.count("replay where position('secret' in payload) > 0"))
	require.True(t, keyless.status(j, jobinfo.Ready).Steps[0].ValueOmitted)
	for _, step := range f.read(f.pop(secret)) {
		require.Equal(t, secret, string(step.Value))
	}
}

func TestStepsAreKeptWhileAnythingIsKnownOfTheirJob(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Plane.Lead(t)
	expire := func() {
		f.age("25 hours")
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
	}
	begin := func(name string) delivered {
		item := itemOf(`"` + name + `"`)
		item.Partition = name
		f.push(item)
		j := f.pop(`"` + name + `"`)
		f.store(j, stepOf(name, "1"))
		return j
	}

	f.ack(begin("copied"), broker.AckDLQ, "")
	f.replay(broker.ScopeQueue)
	f.pop(`"copied"`)
	f.ack(begin("dead"), broker.AckDLQ, "")
	f.ack(begin("completed"), broker.AckCompleted, "1")
	f.await(begin("suspended"), sleep("nap"))
	begin("running")

	expire()
	require.Equal(t, 5, f.count("job_step where kind = 'step'"))
	f.exec("delete from waggle.message_history")
	expire()
	require.Equal(t, 4, f.count("job_step where kind = 'step'"))
	require.Zero(t, f.count("job_step where name = 'completed'"))
	require.Equal(t, 4, f.count("stepped_job"))
}
