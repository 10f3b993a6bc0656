package taskregistry

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/argument"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const acme, globex = `{"customer":"acme"}`, `{"customer":"globex"}`

var (
	one     = taskinfo.Limits{{Concurrency: 1}}
	ocr     = taskinfo.Limit{Name: "ocr", Concurrency: 1, By: "customer"}
	ocrAll  = Target{Tenant: tenant, App: "shop", Limit: "ocr"}
	ocrAcme = Target{Tenant: tenant, App: "shop", Limit: "ocr", Value: []byte(`"acme"`)}
)

func TestAnOwnLimitCoversAllPrioritiesAndTheHighestGoesFirst(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": one}))
	peer := f.peer(nil)
	f.submit("low", "render", "1", "4")
	running := f.pop("low", "1")

	f.submit("normal", "render", "3")
	f.submit("high", "render", "2")
	peer.pop("normal")
	peer.pop("high")

	f.complete(running)
	f.pop("low")
	f.pop("normal")
	peer.complete(peer.pop("high", "2"))
	peer.pop("low")
	f.complete(f.pop("normal", "3"))
	peer.pop("low", "4")
}

func TestTasksShareANamedRateOverBrokersPrioritiesAndReloads(t *testing.T) {
	f := newFixture(t)
	daily := taskinfo.Limits{{Name: "mail", Rate: 5, Per: 86400, Burst: 2, By: "customer"}}
	f.accept(first(limits{"page": daily, "table": daily}))
	f.submit("normal", "page", acme)
	f.complete(f.pop("normal", acme))

	peer := f.peer(nil)
	f.submit("high", "table", acme, acme, globex)
	peer.complete(peer.pop("high", acme, globex))

	f.must(f.SetPaused(t.Context(), tenant, "shop", "other", true))
	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "shop.high"))
	f.submit("low", "page", acme, globex)
	f.pop("low", globex)
}

func TestAJobThatOmitsTheArgumentHasItsDefault(t *testing.T) {
	f := newFixture(t)
	withDefault := ocr
	withDefault.Default = `"acme"`
	f.accept(first(limits{"page": {withDefault}, "table": {ocr}}))

	f.submit("normal", "page", "{}", acme)
	f.submit("normal", "table", `{"page":1}`)
	f.pop("normal", "{}", `{"page":1}`)
}

func TestEveryEndOfALeaseAtAnotherPriorityFreesItsPlace(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*fixture){
		"crash": func(f *fixture) {
			f.exec(`with reloaded as (update waggle.consumer_group set generation = generation + 1)
				update waggle.open_message set due_at = now() - interval '1 second' where leased`)
		},
		"deleted queue": func(f *fixture) { f.must(f.env.Broker.DeleteQueue(f.t.Context(), tenant, "shop.low")) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.accept(first(limits{"page": {ocr}}))
			f.submit("low", "page", acme)
			f.submit("high", "page", acme)
			f.peer(nil).pop("low", acme)
			f.pop("high")

			end(f)
			f.awaitJob("high")
		})
	}
}

func TestABrokerThatHasMissedChangesOfASiblingReadsItAgain(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": one}))
	peer := f.peer(nil)
	f.submit("low", "render", "1")
	running := peer.pop("low", "1")
	f.submit("high", "render", "2")
	f.pop("high")

	peer.complete(running)
	peer.submit("low", "free", "3")
	peer.pop("low", "3")
	f.exec(`delete from waggle.open_message_change c
		where version < (select max(version) from waggle.open_message_change where group_id = c.group_id)`)
	f.pop("high", "2")
}

func TestLimitsAndOverridesBelongToTheirTenant(t *testing.T) {
	f := newFixture(t)
	stranger := first(limits{"page": {ocr}})
	stranger.Tenant = uuid.New()
	f.declare(stranger.Tenant)
	f.accept(stranger)
	f.submitAs(stranger.Tenant, "low", "page", acme)
	_, running, err := f.tryPop(stranger.Tenant, "low")
	require.NoError(t, err)
	require.Len(t, running, 1)

	_, err = f.HoldLimit(t.Context(), ocrAll, time.Hour)
	require.ErrorContains(t, err, "no worker of app shop has declared the limit ocr")
	f.accept(first(limits{"page": {ocr}}))
	f.must(f.HoldLimit(t.Context(), Target{Tenant: stranger.Tenant, App: "shop", Limit: "ocr"}, time.Hour))
	f.must(f.HoldLimit(t.Context(), ocrAcme, 0))
	require.Equal(t, 2, f.count("limit_app"))

	f.submit("high", "page", acme)
	f.pop("high", acme)
	f.submitAs(stranger.Tenant, "high", "page", globex)
	held, _, err := f.tryPop(stranger.Tenant, "high")
	require.NoError(t, err)
	require.Empty(t, held)
}

func TestAnOverrideAppliesUntilItIsReset(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"page": {ocr}}))
	peer := f.peer(nil)
	f.submit("normal", "page", acme, acme, acme, acme, acme, globex, globex, globex)
	peer.pop("normal", acme, globex)

	require.NoError(t, f.SetLimit(t.Context(), ocrAcme, taskinfo.Override{Concurrency: 3}))
	require.NoError(t, f.SetLimit(t.Context(), ocrAcme, taskinfo.Override{Rate: 1000}))
	peer.pop("normal", acme, acme)
	require.NoError(t, f.SetLimit(t.Context(), ocrAll, taskinfo.Override{Concurrency: 2}))
	peer.pop("normal", globex)

	changed := ocr
	changed.Concurrency = 100
	f.accept(first(limits{"page": {changed}}))
	f.pop("normal")
	peer.pop("normal")

	for _, want := range []bool{true, false} {
		removed, err := f.ResetLimit(t.Context(), ocrAll)
		require.NoError(t, err)
		require.Equal(t, want, removed)
	}
	peer.pop("normal", globex)
	f.must(f.ResetLimit(t.Context(), ocrAcme))
	peer.pop("normal", acme, acme)
	require.Zero(t, f.number("select overrides from waggle.limit_app"))
}

func TestAHoldStopsStartsAndIsNeverShortened(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"page": {ocr}}))
	until, err := f.HoldLimit(t.Context(), ocrAcme, time.Hour)
	require.NoError(t, err)
	again, err := f.HoldLimit(t.Context(), ocrAcme, 0)
	require.NoError(t, err)
	require.Equal(t, until, again)
	require.NoError(t, f.SetLimit(t.Context(), ocrAcme, taskinfo.Override{Concurrency: 5}))

	f.submit("normal", "page", acme, globex)
	f.complete(f.pop("normal", globex))

	f.must(f.ResetLimit(t.Context(), ocrAcme))
	f.must(f.HoldLimit(t.Context(), ocrAll, time.Hour))
	f.submit("high", "page", globex)
	f.pop("normal")
	f.pop("high")
}

func TestBadOverridesAreRefused(t *testing.T) {
	f := newFixture(t)
	f.bounds.overrides = 1
	f.accept(first(limits{"page": {ocr, {Rate: 1, Per: 0.001}}}))
	own := Target{Tenant: tenant, App: "shop", Limit: "page"}
	faster := taskinfo.Override{Rate: 2000}

	require.ErrorContains(t, f.SetLimit(t.Context(), own, faster), "per second")
	own.Value = []byte("1")
	require.ErrorContains(t, f.SetLimit(t.Context(), own, faster), "is not by an argument")
	own.Limit = "ocs"
	_, err := f.ResetLimit(t.Context(), own)
	require.ErrorContains(t, err, "has declared the limit ocs")

	require.NoError(t, f.SetLimit(t.Context(), ocrAcme, faster))
	require.ErrorContains(t, f.SetLimit(t.Context(), ocrAll, faster), "may have 1 overrides")
	f.must(f.HoldLimit(t.Context(), ocrAcme, time.Second))

	f.accept(first(limits{"page": nil}))
	removed, err := f.ResetLimit(t.Context(), ocrAcme)
	require.NoError(t, err)
	require.True(t, removed, "an override outlasts its limit")
}

func TestSharedLimitsNeedTheirGrants(t *testing.T) {
	f := newFixture(t)
	partial := featuretest.Granted(t, "manage:shop.high", "manage:shop.normal")
	lacksLow := &grant.MissingError{Grant: "manage:shop.low"}
	_, err := f.Register(partial, first(limits{"page": {ocr}}))
	require.Equal(t, lacksLow, err)

	f.accept(first(limits{"page": {ocr}}))
	require.Empty(t, f.warningsOf(partial, first(limits{"page": {ocr}})))
	higher := ocr
	higher.Concurrency = 100
	for _, other := range []taskinfo.Limits{{higher}, one} {
		require.Contains(t, f.warningsOf(partial, first(limits{"page": other}))[0], "keeps its stored limit")
	}
	require.Equal(t, 3, f.count("task where concurrency = 1 and limits is not null"))

	require.Equal(t, lacksLow, f.SetLimit(partial, ocrAll, taskinfo.Override{Rate: 1}))
	_, err = f.ResetLimit(partial, ocrAll)
	require.Equal(t, lacksLow, err)

	_, err = f.HoldLimit(featuretest.Granted(t, "produce:shop.*"), ocrAll, time.Second)
	require.Equal(t, &grant.MissingError{Grant: "consume:shop.*@tasks"}, err)
	f.must(f.HoldLimit(featuretest.Granted(t, "consume:shop.low"), ocrAll, time.Second))
}

func TestTheLatestWorkerStatesANamedLimitForAllItsTasks(t *testing.T) {
	f := newFixture(t)
	older := ocr
	older.Default = "7"
	f.accept(first(limits{"page": {older}}))

	newer := ocr
	newer.Concurrency = 9
	f.accept(first(limits{"table": {newer}}))
	require.Equal(t, []string{"page", "table"}, f.names("concurrency = 9 and limits -> 0 ->> 'concurrency' = '9'"))
	require.Equal(t, []string{"page"}, f.names("limits -> 0 ->> 'default' = '7'"))

	warnings := f.warningsOf(t.Context(), renewal(limits{"page": {older}, "scan": {ocr}}))
	require.Len(t, warnings, 1)
	f.exec("delete from waggle.task_worker")
	f.warningsOf(t.Context(), renewal(limits{"page": {older}, "scan": {ocr}}))
	require.Equal(t, []string{"page", "scan", "table"}, f.names("concurrency = 9"))

	f.accept(first(limits{"page": one}))
	require.Equal(t, []string{"page"}, f.names("limits is null"))

	_, err := f.Register(t.Context(), first(limits{"a": {ocr}, "b": {newer}}))
	require.ErrorContains(t, err, "declared in two ways")
	_, err = f.Register(t.Context(), first(limits{"ocr": one}))
	require.ErrorContains(t, err, "ocr is also the name of the own limit of task ocr")
}

func TestAnEncryptedAppStoresNothingThatConfirmsAValue(t *testing.T) {
	keyless := newFixture(t)
	keyless.accept(first(limits{"page": {ocr}}))
	require.NoError(t, keyless.SetLimit(t.Context(), ocrAcme, taskinfo.Override{Concurrency: 2, Rate: 100}))
	require.Empty(t, keyless.PartitionSalt(tenant, "shop"))

	older, newer := "old "+strings.Repeat("ab", 32), "new "+strings.Repeat("cd", 32)
	f := keyless.peer(keyring(t, older))
	f.Configure(t, "shop.normal", map[string]any{"encryptionEnabled": true})
	f.accept(renewal(limits{"page": {ocr}}))
	require.Equal(t, 1, f.count("limit_app where secret_key = 'old'"))
	require.NotEqual(t, f.PartitionSalt(tenant, "shop"), f.PartitionSalt(uuid.New(), "shop"))

	f.submit("normal", "page", acme, acme, acme)
	f.pop("normal", acme, acme)
	guess := argument.HashText([]byte("acme"))
	hasGuess := fmt.Sprintf(`position('\x%x'::bytea in `, binary.BigEndian.AppendUint64(nil, guess))
	require.Equal(t, 1, f.count("limit_log"))
	require.Zero(t, f.count("open_message where "+hasGuess+"task_value) > 0"))
	require.Zero(t, f.count("limit_log where "+hasGuess+"balances || waiters) > 0"))
	require.Zero(t, f.count(fmt.Sprintf("limit_override where value_hash = %d or position('acme' in value) > 0",
		int64(guess))))

	keyless.submit("low", "page", acme)
	_, _, err := f.peer(nil).tryPop(tenant, "low")
	require.ErrorContains(t, err, `does not have the encryption key "old"`)

	f.peer(keyring(t, newer+"\n"+older)).accept(renewal(limits{"page": {ocr}}))
	rotated := f.peer(keyring(t, newer))
	rotated.pop("low")
	require.NoError(t, rotated.SetLimit(t.Context(), ocrAcme, taskinfo.Override{Concurrency: 3}))
	rotated.awaitJob("low")
}

func TestLimitsOfThePreviousReleaseHoldThroughTheMigration(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	migrator, err := schema.OpenMigration(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer migrator.Close(t.Context())
	_, err = migrator.Down(t.Context(), migration.SharedLimits-1)
	require.NoError(t, err)

	plane := featuretest.Open(t, url, nil)
	f := &fixture{Service: New(plane.Env), Plane: plane, t: t}
	f.declare(tenant)
	_, err = f.Register(t.Context(), first(limits{"page": {ocr}}))
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	require.ErrorIs(t, f.SetLimit(t.Context(), ocrAll, taskinfo.Override{Rate: 1}), pg.ErrNotFinalized)

	tasks := limits{"sync": {{Rate: 0.001, By: "customer", Default: `"acme"`}}, "render": one}
	f.accept(first(tasks))
	f.submit("normal", "sync", acme, acme)
	f.submit("normal", "render", "1")
	f.pop("normal", acme, "1")

	f.must(migrator.Up(t.Context(), 0))
	f.must(migrator.Finalize(t.Context(), migration.SharedLimits, false))
	testkit.Eventually(t, "a renewal to see the migration", func() bool {
		f.accept(renewal(tasks))
		return f.count("limit_app") == 1
	})
	f.submit("normal", "sync", "{}", globex)
	f.pop("normal", globex)
	f.submit("high", "render", "2")
	f.pop("high")
}

func TestTheLeaderDeletesWhatLimitsNoLongerNeed(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	expire := func() {
		_, _, err := f.Expire(t.Context(), fenced)
		require.NoError(t, err)
	}
	f.accept(first(limits{"page": {ocr}}))
	f.must(f.HoldLimit(t.Context(), ocrAcme, 0))
	f.must(f.HoldLimit(t.Context(), ocrAll, time.Hour))
	f.exec(`insert into waggle.limit_log (app_id, taken_at, full_at, balances, waiters)
		select id, now(), now() + n * interval '1 hour', '', '' from waggle.limit_app, unnest('{-1,1}'::int[]) n`)

	expire()
	require.Equal(t, 1, f.count("limit_log"))
	require.Equal(t, 1, f.count("limit_override where value_hash = 0"))
	require.Equal(t, 1, f.number("select overrides from waggle.limit_app"))

	for _, queue := range taskinfo.Queues("shop") {
		require.Equal(t, 1, f.count("limit_app"))
		f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, queue))
		expire()
	}
	require.Zero(t, f.count("limit_app")+f.count("limit_override"))
}

func TestRoundsGoOnWhenTheMigrationIsReverted(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": one}))
	f.submit("normal", "render", "1", "2")
	f.complete(f.pop("normal", "1"))

	migrator, err := schema.OpenMigration(t.Context(), f.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer migrator.Close(t.Context())
	f.must(migrator.Down(t.Context(), migration.SharedLimits-1))
	f.pop("normal", "2")
}

func TestAQueueThatIsCreatedAgainHasTheLimitsOfTheOthers(t *testing.T) {
	f := newFixture(t)
	f.accept(first(limits{"render": one}))
	stranger := first(limits{"free": one})
	stranger.Tenant = uuid.New()
	f.declare(stranger.Tenant)
	f.accept(stranger)

	f.must(f.env.Broker.DeleteQueue(t.Context(), tenant, "shop.normal"))
	f.declare(tenant)
	f.submit("normal", "render", "1", "2")
	f.submit("normal", "free", "3", "4")
	f.pop("normal", "1", "3", "4")

	f.accept(first(limits{"render": nil}))
	f.pop("normal", "2")
}
