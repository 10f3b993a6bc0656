package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// TestUpgrade rolls clusters of earlier releases, built from this repository's own history, to this build and back, under
// load. Of a release before schema.Window, only the data must open. It takes minutes, so it runs only by
// `make test-upgrade`.
func TestUpgrade(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_UPGRADE") == "" {
		t.Skip("earlier releases have to be built and take minutes: make test-upgrade")
	}
	releases := releasetest.All(t)
	own, err := os.ReadFile("../version.txt")
	require.NoError(t, err)

	builds := map[releasetest.Release]func() (string, error){}
	for _, r := range releases {
		require.NotEqual(t, strings.TrimSpace(string(own)), r.Version, "deploy/test/releases lists earlier releases")
		builds[r] = r.Builder(t)
	}
	binaryOf := func(t *testing.T, r releasetest.Release) string {
		binary, err := builds[r]()
		require.NoError(t, err)
		return binary
	}

	// The scenarios mostly wait, so those of one release can run while another release is compiled.
	for _, r := range releases {
		t.Run(r.Version, func(t *testing.T) {
			t.Parallel()
			for _, u := range upgradesFrom(t, r.Version, binaryOf(t, r)) {
				t.Run(fmt.Sprintf("schema %d", u.step), u.run)
			}
		})
	}
	t.Run("the last two releases and this build", func(t *testing.T) {
		t.Parallel()
		oldest, previous := releases[len(releases)-2], releases[len(releases)-1]
		u := upgradesFrom(t, oldest.Version, binaryOf(t, oldest))[0]
		t.Run("mesh", func(t *testing.T) { threeReleases(t, u, binaryOf(t, previous)) })
		t.Run("every protocol", func(t *testing.T) { mixedLoad(t, u.old, binaryOf(t, previous)) })
	})
}

// run runs the scenarios that apply to the differences between the old release and this build.
func (u upgrade) run(t *testing.T) {
	t.Run("its data opens whole", u.data)
	if u.hasProtocols() {
		t.Run("stored data of every protocol opens whole", u.storedData)
	}
	if !u.isInWindow() {
		t.Run("it is refused with a remedy", u.outsideWindow)
		return
	}

	t.Run("roll forward, back and forward", u.roll)
	if u.migratesAtStart {
		t.Run("migrate under load", u.applyBesideTraffic)
	}
	if u.step >= featureStep {
		t.Run("roll with every feature in use", u.features)
	}
	if u.hasProtocols() {
		t.Run("roll with Kafka, SQS and key groups", u.protocols)
	}
	if u.step < schema.BuildNeeds {
		t.Run("start with a spool during an outage", u.spoolInOutage)
		return // the remaining scenarios do not depend on the starting schema version
	}

	t.Run("migrate down and up", u.downAndUp)
	t.Run("restore a dump beside its original", u.restored)
	t.Run("new database", u.newDatabase)
	t.Run("the SDK against the old release", func(t *testing.T) {
		c := testkit.NewClient(t, u.start(t, pgtest.New(t, pgtest.Empty()).URL, 1).URLs()...)
		testkit.SendAndWork(t, c, c, "q")
	})
	t.Run("the dashboard names the old broker", func(t *testing.T) {
		url := pgtest.New(t, pgtest.Empty()).URL
		c := u.start(t, url, 2)
		replace(t, c[0], testkit.Program(t))
		page := testkit.Call(t, http.MethodGet, c[0].URL+"/ui/cluster", "").Body
		require.Regexp(t, c[1].Name+".*Runs "+u.version, page)
		require.Regexp(t, "Replace these brokers with .*: "+c[1].Name, page)
		require.Equal(t, http.StatusOK, testkit.Call(t, http.MethodGet, c[0].URL+"/ui/", "").Status)
	})
	if u.finalizeRejectsOld() {
		t.Run("old brokers return after finalize", u.lateOnes)
	}
}

// newDatabase checks that this build finalizes only a database that it creates.
func (u upgrade) newDatabase(t *testing.T) {
	created := pgtest.New(t, pgtest.Empty())
	testkit.StartCluster(t, created.URL, 1)
	require.Equal(t, schema.BuildKnows, statusOf(t, testkit.Program(t), created.URL).Database.Current)
	if u.finalizeRejectsOld() {
		u.refused(t, created.URL)
	} else {
		u.start(t, created.URL, 1)
	}

	for build, arguments := range map[string][]string{
		u.old:              {"up"},
		testkit.Program(t): {"up", "--target-version", strconv.Itoa(u.release.Knows)},
	} {
		shared := pgtest.New(t, pgtest.Empty())
		up := migrate(t, build, shared.URL, arguments...)
		require.Zero(t, up.code, up.stderr)
		floor := max(statusOf(t, testkit.Program(t), shared.URL).Database.Floor, schema.BuildNeeds)
		testkit.StartCluster(t, shared.URL, 1)[0].Kill()
		require.Equal(t, floor, statusOf(t, testkit.Program(t), shared.URL).Database.Floor)
		u.start(t, shared.URL, 1)
	}
}

// replace stops a broker in order and starts it with another build.
func replace(t *testing.T, m *testkit.Member, build string) {
	t.Helper()
	m.Signal(syscall.SIGTERM)
	require.Zero(t, m.ExitCode(t, testkit.Timeout), "%s: %s", m.Name, m.Log.Tail(10))
	m.Build = build
	m.Restart(t)
}

// migrated is the outcome of `waggle migrate`.
type migrated struct {
	code           int
	stdout, stderr string
}

func migrate(t *testing.T, build, database string, arguments ...string) migrated {
	t.Helper()
	var out bytes.Buffer
	p := testkit.StartProgram(
		t,
		build,
		[]string{"WAGGLE_DATABASE_URL=" + database},
		&out,
		append([]string{"migrate"}, arguments...)...,
	)
	code := p.ExitCode(t, testkit.Timeout)
	return migrated{code, out.String(), p.Log.String()}
}

// standing is what `waggle migrate status` says.
type standing struct {
	Database struct {
		Current, Floor int
		Hold           *int
	}
	Build struct {
		Needs, Knows             int
		Verdict                  string
		Pending, PendingFinalize []int
	}
	Brokers []struct {
		Name, Version string
		Blocks        bool
	}
}

func statusOf(t *testing.T, build, database string) (s standing) {
	t.Helper()
	got := migrate(t, build, database, "status", "--output", "json")
	require.Zero(t, got.code, got.stderr)
	require.NoError(t, json.Unmarshal([]byte(got.stdout), &s))
	return s
}

// Clients work on while a cluster is rolled: no call fails, and nothing is lost, doubled or out of order. The first new
// broker is killed in the middle of its apply.
func (u upgrade) roll(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 3)
	c.AwaitMesh(t)
	orders := ledger.StartStrict(t, "orders", c.URLs(), 6, 3)
	everywhere := client.Config{URLs: c.URLs(), DownFor: 200 * time.Millisecond, Timeout: 10 * time.Second}
	parked := startCourier(t, "pops parked across the roll", "rare", everywhere, everywhere, 300*time.Millisecond)
	before := statusOf(t, u.old, database.URL)

	if u.migratesAtStart {
		u.crashInTheApply(t, database)
		current := statusOf(t, u.old, database.URL).Database.Current
		require.Equal(t, before.Database.Current, current, "an interrupted migration is not recorded")
	}
	replace(t, c[0], testkit.Program(t))
	replace(t, c[1], testkit.Program(t))
	c.AwaitMesh(t)
	exchangeWakes(t, c[0], c[2])
	u.large(t, c[0], c[2])

	fresh := `{"queue":"orders","options":{"deadLetterRetentionSeconds":86400}}`
	if u.finalizeRejectsOld() {
		u.requireFinalizeBlocked(t, database.URL, c[2], c[0])
	} else {
		require.Zero(t, migrate(t, testkit.Program(t), database.URL, "finalize", "--dry-run").code)
	}
	floor := statusOf(t, testkit.Program(t), database.URL).Database.Floor
	require.Equal(t, max(before.Database.Floor, schema.BuildNeeds), floor)

	replace(t, c[2], testkit.Program(t))
	for _, m := range c {
		replace(t, m, u.old)
	}
	c.AwaitMesh(t)
	for _, m := range c {
		replace(t, m, testkit.Program(t))
	}
	c.AwaitMesh(t)
	done := migrate(t, testkit.Program(t), database.URL, "finalize")
	require.Zero(t, done.code, done.stderr)
	after := statusOf(t, testkit.Program(t), database.URL)
	require.Equal(t, after.Build.Knows, after.Database.Current)
	if u.finalizeRejectsOld() {
		require.Greater(t, after.Database.Floor, before.Build.Knows)
		u.refused(t, database.URL)
	} else {
		replace(t, c[2], u.old)
		c.AwaitMesh(t)
		replace(t, c[2], testkit.Program(t))
	}
	require.Equal(t, http.StatusOK, testkit.Call(t, http.MethodPost, c[0].URL+"/api/v1/configure", fresh).Status)
	require.Zero(t, moveToNewestFormat(t, database.URL).code)

	orders.AwaitProgress(t)
	t.Logf("from push to answer of a parked pop, all along: %v", parked.finish(t))
	orders.Finish(t, true)
}

// moveToNewestFormat names the format, because the default of `queue up` is one that the last release reads.
func moveToNewestFormat(t *testing.T, database string) migrated {
	t.Helper()
	newest := strconv.Itoa(schema.RecordKnows)
	return migrate(t, testkit.Program(t), database, "queue", "up", "orders", "--target-version", newest)
}

// requireFinalizeBlocked checks that finalize fails and names only the broker that runs the old release.
func (u upgrade) requireFinalizeBlocked(t *testing.T, database string, old, upgraded *testkit.Member) {
	t.Helper()
	blocked := migrate(t, testkit.Program(t), database, "finalize")
	require.Equal(t, 4, blocked.code, "%+v", blocked)
	require.Contains(t, blocked.stdout, old.Name+" (version "+u.version)
	require.NotContains(t, blocked.stdout, upgraded.Name)
	require.Equal(t, 4, migrate(t, testkit.Program(t), database, "finalize", "--dry-run").code)
	status := statusOf(t, testkit.Program(t), database)
	require.NotEmpty(t, status.Build.PendingFinalize)
	for _, b := range status.Brokers {
		require.Equal(t, b.Name == old.Name, b.Blocks, b.Name)
	}
}

// crashInTheApply kills a new broker that has run its first migration but not yet recorded it. A trigger on the migration
// history stalls the broker there, whichever tables the migration changes.
func (u upgrade) crashInTheApply(t *testing.T, database *pgtest.Database) {
	t.Helper()
	super := testkit.ConnectTo(t, database.SuperURL)
	_, err := super.Exec(t.Context(), `
		create function public.stall() returns trigger language plpgsql as 'begin perform pg_sleep(600); return new; end';
		create trigger stall before insert on waggle.schema_step for each row execute function public.stall()`)
	require.NoError(t, err)
	first := testkit.NewMember(t, "first", database.URL)
	first.Launch(t)
	var backend int
	testkit.Eventually(t, "the migration stalls", func() bool {
		const stalled = "select coalesce(max(pid), 0) from pg_stat_activity where datname = current_database() and wait_event = 'PgSleep'"
		require.NoError(t, super.QueryRow(t.Context(), stalled).Scan(&backend))
		return backend != 0
	})
	first.Kill()
	_, err = super.Exec(t.Context(), "select pg_terminate_backend($1)", backend)
	require.NoError(t, err)
	_, err = super.Exec(t.Context(), "drop function public.stall() cascade")
	require.NoError(t, err)
}

// large sends batches that their requests compress, several to a segment, and reads them with the old release.
func (u upgrade) large(t *testing.T, from, to *testkit.Member) {
	t.Helper()
	const writers, records = 16, 80
	pusher, popper := testkit.NewClient(t, from.URL), testkit.NewClient(t, to.URL)
	text := strings.Repeat("side by side, ", 25)
	var pushing sync.WaitGroup
	for w := range writers {
		pushing.Go(func() {
			items := make([]client.Item, records)
			for i := range items {
				items[i] = client.Item{Queue: "large", Partition: "p", Payload: fmt.Appendf(nil, `"%d %s %d"`, w, text, i)}
			}
			if _, err := pusher.Push(t.Context(), items); err != nil {
				t.Error(err)
			}
		})
	}
	pushing.Wait()
	count := 0
	for count < writers*records {
		answer, err := popper.Pop(t.Context(), client.PopRequest{Queue: "large", Batch: 500, AutoAck: true})
		require.NoError(t, err)
		require.NotNil(t, answer, "after %d messages", count)
		for _, m := range answer.Messages {
			require.Contains(t, string(m.Data), text)
		}
		count += len(answer.Messages)
	}
}

// refused starts brokers that the database does not take.
func (u upgrade) refused(t *testing.T, database string) {
	t.Helper()
	late := testkit.StartProgram(t, u.old, []string{
		"WAGGLE_NAME=late",
		"WAGGLE_DATABASE_URL=" + database,
		"WAGGLE_LISTEN=" + testkit.FreeAddress(t),
		"WAGGLE_MESH_LISTEN=127.0.0.1:0",
	}, nil, "serve", "--end-with-stdin")
	require.Equal(t, exitGate, late.ExitCode(t, testkit.Timeout), late.Log)
	require.Contains(t, late.Log.Tail(1), "WG0023")
}

// After finalize the schema can be taken down for the old release, and goes up again.
func (u upgrade) downAndUp(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	old := u.start(t, database.URL, 1)[0]

	orders := ledger.Start(t, "orders", []string{old.URL}, 2, 2)
	replace(t, old, testkit.Program(t))
	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "finalize").code)
	target := "--target-version=" + strconv.Itoa(u.step)

	old.Signal(syscall.SIGTERM)
	require.Zero(t, old.ExitCode(t, testkit.Timeout))
	down := migrate(t, testkit.Program(t), database.URL, "down", target)
	require.Zero(t, down.code, down.stderr)
	held := testkit.NewMember(t, "held", database.URL)
	held.Launch(t)
	held.AwaitListening(t)
	require.Equal(t, u.step, statusOf(t, testkit.Program(t), database.URL).Database.Current)
	old.Build = u.old
	old.Restart(t)
	testkit.Pause(300*time.Millisecond, 500*time.Millisecond)
	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "up").code)
	replace(t, old, testkit.Program(t))
	orders.Finish(t, true)
}

// applyBesideTraffic checks that a migration does not hold up pushes, even while it waits behind a dump.
func (u upgrade) applyBesideTraffic(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 2)
	load := startOpenLoop(t, c.URLs(), 4*time.Millisecond)
	load.awaitPushes(t, 100)

	// These are the locks that pg_dump holds for as long as it runs.
	dump := testkit.ConnectTo(t, database.URL)
	testkit.RunSQL(t, dump, `begin;
		lock table waggle.dead_letter, waggle.segment, waggle.queue, waggle.job in access share mode`)
	up := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + database.URL}, nil, "migrate", "up")
	if u.step < schema.BuildNeeds {
		up.Log.Await(t, "WG0024") // the migration is waiting for those locks
		load.longestGap()
	} else {
		require.Zero(t, up.ExitCode(t, testkit.Timeout), "a dump must not delay the migration: %s", up.Log)
	}
	load.awaitPushes(t, 400)
	testkit.RunSQL(t, dump, "commit")
	require.Zero(t, up.ExitCode(t, testkit.Timeout), up.Log)
	t.Logf("longest time without a commit during the migration: %v", load.longestGap())

	for _, m := range c {
		replace(t, m, testkit.Program(t))
	}
	load.longestGap()
	done := migrate(t, testkit.Program(t), database.URL, "finalize")
	require.Zero(t, done.code, done.stderr)
	t.Logf("longest time without a commit during finalize: %v", load.longestGap())
	load.finish(t)
}

// lateOnes are brokers that were taken for dead when the cluster was finalized.
func (u upgrade) lateOnes(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 2)
	frozen, other := c[0], c[1]
	pusher := testkit.NewClient(t, frozen.URL)
	item := client.Item{Queue: "orders", Partition: "p", TransactionID: "before"}
	results, err := pusher.Push(t.Context(), []client.Item{item})
	require.NoError(t, err)
	require.Equal(t, client.Queued, results[0].Status)
	replace(t, other, testkit.Program(t))
	frozen.Signal(syscall.SIGSTOP)
	super := testkit.ConnectTo(t, database.SuperURL)
	// As if it had been frozen for longer than the registry takes a broker for alive.
	_, err = super.Exec(
		t.Context(),
		"update waggle.broker set seen_at = seen_at - interval '1 minute' where name = $1",
		frozen.Name,
	)
	require.NoError(t, err)
	done := migrate(t, testkit.Program(t), database.URL, "finalize")
	require.Zero(t, done.code, "%+v", done)
	var stored int
	count := "select count(*) from waggle.segment"
	require.NoError(t, super.QueryRow(t.Context(), count).Scan(&stored))
	frozen.Signal(syscall.SIGCONT)
	body, err := json.Marshal(map[string]any{"items": []map[string]any{{"queue": "orders", "partition": "p", "payload": 1}}})
	require.NoError(t, err)
	if got, err := testkit.TryCall(t.Context(), http.MethodPost, frozen.URL+"/api/v1/push", string(body)); err == nil {
		require.NotContains(t, got.Body, `"queued"`)
	}
	require.Equal(t, exitGate, frozen.ExitCode(t, testkit.Timeout), frozen.Log)
	require.Contains(t, frozen.Log.Tail(1), "WG0023")
	var now int
	require.NoError(t, super.QueryRow(t.Context(), count).Scan(&now))
	require.Equal(t, stored, now, "nothing of it was committed")
	u.refused(t, database.URL)
}

// A dump of a live database that is restored beside it is another cluster: the two do not meet.
func (u upgrade) restored(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 2)
	replace(t, c[0], testkit.Program(t))
	orders := ledger.StartStrict(t, "orders", c.URLs(), 2, 2)
	testkit.Pause(300*time.Millisecond, 400*time.Millisecond)
	dump := filepath.Join(t.TempDir(), "dump")
	copied := pgtest.New(t, pgtest.Empty())
	for _, command := range []*exec.Cmd{
		exec.Command("pg_dump", "--format=custom", "--schema=waggle", "--file="+dump, database.URL),
		exec.Command("pg_restore", "--no-owner", "--dbname="+copied.URL, dump),
	} {
		output, err := command.CombinedOutput()
		require.NoError(t, err, "%s: %s", command, output)
	}
	twin := testkit.StartCluster(t, copied.URL, 2)
	require.Contains(t, twin[0].Log.String()+twin[1].Log.String(), "WG0008")
	twin.AwaitMesh(t)
	replace(t, c[1], testkit.Program(t))
	c.AwaitMesh(t)
	require.NotEqual(t, identityOf(t, c[0]), identityOf(t, twin[0]))
	for _, m := range slices.Concat(c, twin) {
		require.Equal(t, 1.0, m.Metric(t, `waggle_mesh_peers{state="alive"}`), "%s meets its own peer only", m.Name)
	}
	require.NotEmpty(t, drainAll(t, testkit.NewClient(t, twin.URLs()...), "orders"), "the copy serves what was dumped")
	orders.Finish(t, true)
}

func identityOf(t *testing.T, m *testkit.Member) string {
	t.Helper()
	var line struct {
		ID string `json:"cluster_id"`
	}
	require.NoError(t, json.Unmarshal([]byte(m.Log.Await(t, `"msg":"listening"`)), &line))
	require.NotEmpty(t, line.ID)
	return line.ID
}

// openLoop pushes on a schedule, whether answers come or not, and notes when pushes were acknowledged.
type openLoop struct {
	stop    chan struct{}
	running sync.WaitGroup

	mu     sync.Mutex // guards what follows
	last   time.Time
	gap    time.Duration
	stored int
	failed []error
}

func startOpenLoop(t *testing.T, urls []string, every time.Duration) *openLoop {
	t.Helper()
	l := &openLoop{stop: make(chan struct{}), last: time.Now()}
	by := testkit.NewClientOf(t, client.Config{URLs: urls, Timeout: 10 * time.Second})
	l.running.Go(func() {
		ticker := time.NewTicker(every)
		defer ticker.Stop()
		for n := 0; ; n++ {
			select {
			case <-l.stop:
				return
			case <-ticker.C:
			}
			l.running.Go(func() {
				results, err := by.Push(context.Background(), []client.Item{{Queue: "open", Partition: fmt.Sprint(n % 50), TransactionID: fmt.Sprint(n)}})
				l.note(results, err)
			})
		}
	})
	t.Cleanup(func() {
		select {
		case <-l.stop:
		default:
			close(l.stop)
		}
		l.running.Wait()
	})
	return l
}

func (l *openLoop) note(results []client.PushResult, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err == nil && results[0].Status != client.Queued {
		err = fmt.Errorf("push answered %+v", results[0])
	}
	if err != nil {
		l.failed = append(l.failed, err)
		return
	}
	l.stored++
	now := time.Now()
	l.gap, l.last = max(l.gap, now.Sub(l.last)), now
}

// awaitPushes waits until count more pushes have been acknowledged.
func (l *openLoop) awaitPushes(t *testing.T, count int) {
	t.Helper()
	stored := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.stored
	}
	target := stored() + count
	testkit.Eventually(t, "pushes are acknowledged", func() bool { return stored() >= target })
}

// longestGap returns the longest time without a commit since the last call.
func (l *openLoop) longestGap() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	gap := max(l.gap, time.Since(l.last))
	l.gap = 0
	return gap
}

func (l *openLoop) finish(t *testing.T) {
	t.Helper()
	close(l.stop)
	l.running.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	require.Empty(t, l.failed)
	require.NotZero(t, l.stored)
}
