package taskregistry

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestTheLatestRegistrationStatesTheLimits(t *testing.T) {
	f := newFixture(t)
	start := f.generations()

	f.accept(first(limits{"mail": {}}))
	require.Equal(t, start, f.generations(), "a task without a rule concerns no round")

	f.exec("delete from waggle.setting where name like 'change:%'")
	f.accept(first(limits{"render": two, "sync": slow}))
	require.Equal(t, 3, f.count("task where name = 'sync' and rate_per_second = 0.5 and limit_by = 'customer'"))
	require.Equal(t, start+6, f.generations(), "the app's first limit also makes its groups share")
	require.Equal(t, 6, f.count("setting where name like 'change:%'"))
	start += 3

	f.accept(first(limits{"render": two, "sync": slow}))
	require.Equal(t, start+3, f.generations())

	f.accept(first(limits{"sync": {}}))
	require.Equal(t, []string{"render"}, f.names("(concurrency > 0 or rate_per_second > 0 or limit_by <> '')"))
	require.Equal(t, start+6, f.generations())
}

func TestARenewalStoresOnlyLimitsThatNoWorkerHasStated(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": {}}))
	f.must(f.SetPaused(t.Context(), tenant, "shop", "paused", true))

	older := renewal(limits{"render": two, "paused": two, "new": two})
	older.Worker = "w2"
	for range 2 { // the second time, the worker has its rows
		warnings := f.warningsOf(t.Context(), older)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0], "the limit of task render is not the one of this worker")
	}
	require.Equal(t, []string{"new", "paused"}, f.names("concurrency = 2"))
	require.Equal(t, []string{"paused"}, f.names("paused"))

	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "shop.normal"))
	f.declare(tenant)
	f.warningsOf(t.Context(), older)
	require.Equal(t, []string{"new", "paused", "render"}, f.names("concurrency = 2"))

	f.exec("delete from waggle.task where name = 'new'")
	f.warningsOf(t.Context(), older)
	require.Equal(t, 3, f.count("task where name = 'new' and concurrency = 2"))
}

func TestWhatChangesNothingWaitsForNoRound(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": two}))
	f.exec("update waggle.task_worker set seen_at = now() - interval '5 minutes'")
	round, err := f.env.DB.Pool().Begin(t.Context())
	require.NoError(t, err)
	defer func() { require.NoError(t, round.Rollback(t.Context())) }()
	f.must(round.Exec(t.Context(), "select from waggle.consumer_group for update"))

	f.accept(renewal(limits{"render": two}))
	require.Equal(t, 3, f.count("task_worker where seen_at > now() - interval '1 minute'"))
	f.accept(first(limits{"render": two}))

	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	_, err = f.Register(ctx, first(limits{"render": slow}))
	require.Error(t, err, "a new rule waits for the round")
	require.Equal(t, 3, f.count("task where concurrency = 2"))
}

func TestLimitsNeedManage(t *testing.T) {
	f := newFixture(t)
	consumer := featuretest.Granted(t, "consume:shop.*", "manage:shop.high")

	_, err := f.Register(consumer, first(limits{"mail": {}, "render": two}))
	require.Equal(t, &grant.MissingError{Grant: "manage:shop.normal"}, err)
	require.Zero(t, f.count("task")+f.count("task_worker"))

	consumer = featuretest.Granted(t, "consume:shop.*")
	require.Contains(t, f.warningsOf(consumer, renewal(limits{"render": two}))[0], "is not enforced")
	require.Zero(t, f.count("task"))

	f.accept(renewal(limits{"render": two}))
	require.Empty(t, f.warningsOf(consumer, first(limits{"render": two})))
	for _, other := range []taskinfo.Limits{{}, slow} {
		want := "task render keeps its stored limit; start a worker with the grant manage:shop.* to change it"
		require.Equal(t, []string{want}, f.warningsOf(consumer, first(limits{"render": other})))
	}
	require.Equal(t, 3, f.count("task where concurrency = 2"))
}

func TestARegistrationStaysInItsQueuesAndTenant(t *testing.T) {
	f := newFixture(t)
	_, err := f.Register(featuretest.Granted(t, "produce:shop.*", "consume:shop.*@audit"), first(nil))
	require.Equal(t, &grant.MissingError{Grant: "consume:shop.*@tasks"}, err)

	require.Empty(t, f.warningsOf(featuretest.Granted(t, "manage:shop.low"), first(limits{"render": two})))
	require.Equal(t, []int{1, 1}, []int{f.count("task"), f.count("task_worker")})

	f.accept(first(limits{"render": two}))
	foreign := renewal(limits{"render": two})
	foreign.Tenant = uuid.New()
	_, err = f.Register(t.Context(), foreign)
	require.ErrorContains(t, err, "declare it first")
}

func TestAStoppedWorkerChangesNoLimit(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": two}))
	last := first(limits{"render": {}})
	last.Stopped = true

	f.accept(last)
	f.accept(renewal(limits{"render": two})) // it was still on its way

	require.Equal(t, 3, f.count("task_worker where stopped"))
	require.Equal(t, 3, f.count("task where concurrency = 2"))
}

func TestTheRowsOfAQueueAreBounded(t *testing.T) {
	f := newFixture(t)
	f.bounds = bounds{rules: 2, names: 3, workers: 1}

	f.accept(first(limits{"a": {}, "b": {}, "c": {}, "d": {}}))
	require.Equal(t, []string{"a", "b", "c"}, f.names("true"))

	f.accept(first(limits{"x": two, "y": two}))
	_, err := f.Register(t.Context(), first(limits{"z": two}))
	require.ErrorContains(t, err, "may have 2 tasks with a limit or a pause")
	_, err = f.SetPaused(t.Context(), tenant, "shop", "a", true)
	require.ErrorContains(t, err, "may have 2 tasks with a limit or a pause")
	f.accept(first(limits{"y": {}, "z": two}))

	second := first(nil)
	second.Worker = "w2"
	require.Contains(t, f.warningsOf(t.Context(), second)[0], "is not listed")
	require.Equal(t, 3, f.count("task_worker"))
}

func TestConcurrentChangesKeepEachOther(t *testing.T) {
	f := newFixture(t)
	tasks := []string{"a", "b", "c", "d", "e", "f"}
	var running sync.WaitGroup
	for _, task := range tasks {
		running.Go(func() {
			_, err := f.Register(t.Context(), first(limits{task: two}))
			assert.NoError(t, err)
		})
		running.Go(func() {
			_, err := f.SetPaused(t.Context(), tenant, "shop", task, true)
			assert.NoError(t, err)
		})
	}
	running.Wait()

	require.Equal(t, 3*len(tasks), f.count("task where paused and concurrency = 2"))
}

func TestOnlyLimitsAndPausesNeedAFinalizedDatabase(t *testing.T) {
	t.Parallel()
	service := New(featuretest.Open(t, pgtest.New(t).URL, nil).Env)

	registered, err := service.Register(t.Context(), first(limits{"mail": {}}))
	require.NoError(t, err)
	require.Equal(t, Registered{Warnings: []string{}}, registered)

	_, err = service.Register(t.Context(), first(limits{"render": two}))
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	_, err = service.SetPaused(t.Context(), tenant, "shop", "mail", true)
	require.ErrorIs(t, err, pg.ErrNotFinalized)
}
