package cli

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/chans"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const registerBroker = `insert into waggle.broker (start_id, name, version, http, mesh, system_needs, system_knows, record_knows, frame_min, frame_max)
	values (gen_random_uuid(), 'broker-7', '0.1.0', '', '', 10, 10, 1, 1, 1)`

func TestMigrateLooksAndMoves(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Empty())
	migrate := func(code int, args ...string) outcome {
		t.Helper()
		got := run(t, "", append([]string{"migrate"}, append(args, "--database-url", db.URL)...)...)
		requireCode(t, code, got)
		return got
	}
	got := migrate(ExitDone, "status")
	require.Contains(t, got.stdout, "no waggle schema")
	require.Contains(t, got.stdout, "WG0022")
	got = migrate(ExitGate, "check")
	require.Contains(t, got.stderr, "WG0022")
	got = migrate(ExitRefused, "finalize")
	require.Contains(t, got.stderr, "run `migrate up` to create it")

	got = migrate(ExitDone, "up")
	require.Contains(t, got.stdout, "(previously 0)")
	require.NotContains(t, got.stdout, "finalize")
	got = migrate(ExitDone, "up")
	require.Contains(t, got.stdout, "nothing to apply")
	got = migrate(ExitDone, "status", "--output", "json")
	var status struct {
		Database struct {
			Current, Floor int
			Hold           *int
		}
		Build struct {
			Version      string
			Needs, Knows int
			Verdict      string
		}
		Brokers, Queues []any
	}
	require.NoError(t, json.Unmarshal([]byte(got.stdout), &status))
	require.Equal(t, "9.8.7", status.Build.Version)
	require.Empty(t, status.Build.Verdict)
	require.Equal(t, schema.BuildKnows, status.Database.Current)
	require.Greater(t, status.Database.Floor, 1)
	require.Nil(t, status.Database.Hold)
	require.NotNil(t, status.Brokers)
	require.NotNil(t, status.Queues)
	got = migrate(ExitDone, "versions")
	require.Contains(t, got.stdout, "baseline")
	require.Contains(t, got.stdout, "9.8.7", "who applied it")
	got = migrate(ExitDone, "finalize", "--dry-run")
	require.Contains(t, got.stdout, "nothing blocks")

	got = migrate(ExitRefused, "down", "--target-version", "1")
	require.Contains(t, got.stderr, "only to step 27")
	conn, err := pgtest.Connect(t.Context(), db.URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), registerBroker)
	require.NoError(t, err)
	got = migrate(ExitRefused, "down", "--target-version", "1")
	require.Regexp(t, `^broker-7 \(version 0.1.0, needs step 10, seen \d+ s ago\)\n$`, got.stdout)
	require.Contains(t, got.stderr, "only to step 27")
	got = migrate(ExitUsage, "down", "--target-version", "999")
	require.Contains(t, got.stderr, "this build has no step 999")
	got = migrate(ExitUsage, "down")
	require.Contains(t, got.stderr, "--target-version")
}

func TestMigrateStatusListsAllQueues(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	conn, err := pgtest.Connect(t.Context(), db.URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	type queue struct {
		Tenant, Name           string
		WriteFormat, ReadFloor int
	}
	status := func(output string) string {
		t.Helper()
		got := run(t, "", "migrate", "status", "--output", output, "--database-url", db.URL)
		requireCode(t, ExitDone, got)
		return got.stdout
	}
	listed := func() (queues []queue) {
		t.Helper()
		var answer struct {
			Build  struct{ Version string }
			Queues []queue
		}
		require.NoError(t, json.Unmarshal([]byte(status("json")), &answer))
		require.Equal(t, "9.8.7", answer.Build.Version)
		require.NotNil(t, answer.Queues)
		return answer.Queues
	}
	require.Empty(t, listed())
	_, err = conn.Exec(t.Context(), `insert into waggle.queue (tenant, name) values ($1, 'a "<b>"'), ($1, 'c')`, defaultTenant)
	require.NoError(t, err)
	tenant := defaultTenant.String()
	require.Equal(t, []queue{{tenant, `a "<b>"`, 1, 1}, {tenant, "c", 1, 1}}, listed())
	require.Contains(t, status("text"), "2, all at record format 1")

	_, err = conn.Exec(t.Context(), "insert into waggle.queue (tenant, name, write_format, read_floor) select $1, 'd' || n, 2, 2 from generate_series(1, 30) n", defaultTenant)
	require.NoError(t, err)
	require.Len(t, listed(), 32)
	text := status("text")
	require.Contains(t, text, "32, of which 30 use a record format other than 1")
	require.Equal(t, 20, strings.Count(text, tenant), "the others are on another page")
	require.Contains(t, text, "migrate queue status")
}

func TestMigrateSaysWhatIsWrongWithTheDatabase(t *testing.T) {
	t.Parallel()
	got := run(t, "", "migrate", "status", "--database-url", "postgres://x:y@127.0.0.1:1/z")
	requireCode(t, ExitDatabase, got)
	require.Contains(t, got.stderr, "127.0.0.1:1 cannot be reached")
	got = run(t, "", "migrate", "status", "--database-url", "postgres://x:secret@127.0.0.1:abc/z")
	requireCode(t, ExitUsage, got)
	require.NotContains(t, got.stderr, "secret")
	require.Contains(t, got.stderr, "--database-url")
}

func TestMigrateMakesAPhysicalCopyAnotherInstallation(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	database, err := pg.Open(t.Context(), pg.Config{URL: db.URL})
	require.NoError(t, err)
	defer database.Close()
	original, err := database.EnsureInstallation(t.Context())
	require.NoError(t, err)
	conn, err := pgtest.Connect(t.Context(), db.URL)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), registerBroker)
	require.NoError(t, err)

	var beating sync.WaitGroup
	stop := make(chan struct{})
	beating.Go(func() {
		for range chans.Ticks(stop, 50*time.Millisecond) {
			_, _ = conn.Exec(t.Context(), "update waggle.broker set seen_at = clock_timestamp()")
		}
	})
	got := run(t, "", "migrate", "new-identity", "--database-url", db.URL)
	close(stop)
	beating.Wait()
	requireCode(t, ExitRefused, got)
	require.Regexp(t, `broker-7 \(version 0.1.0, seen \d+ s ago\)`, got.stdout)
	require.Contains(t, got.stderr, "stop them")

	_, err = conn.Exec(t.Context(), "update waggle.broker set seen_at = clock_timestamp() - interval '1 minute'")
	require.NoError(t, err)
	got = run(t, "", "migrate", "new-identity", "--database-url", db.URL)
	requireCode(t, ExitDone, got)
	copied, err := database.EnsureInstallation(t.Context())
	require.NoError(t, err)
	require.NotEqual(t, original.ClusterID, copied.ClusterID)
	require.Contains(t, got.stdout, copied.ClusterID.String())
	require.NotEqual(t, original.MeshKeys, copied.MeshKeys)
	require.Equal(t, original.IDKey, copied.IDKey, "ids that clients hold lead back")
	require.Equal(t, []uuid.UUID{original.ClusterID}, copied.Former)
}
