package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMigrateDownSaysWhatItDropsAndKeeps(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	down := func(args ...string) string {
		args = append([]string{"migrate", "down", "--target-version", "30", "--database-url", db.URL}, args...)
		got := run(t, "", args...)
		requireCode(t, ExitDone, got)
		return got.stdout
	}

	db.Administer(t, `grant select on waggle.replayed_job to public`)
	output := down()
	require.Contains(t, output, "dropped table waggle.signal\n")
	require.Contains(t, output, "kept table waggle.replayed_job: it has grants\n")
	require.JSONEq(t, `{"before": 30, "after": 30, "applied": [], "dropped": [],
		"kept": [{"name": "waggle.replayed_job", "reason": "it has grants"}]}`, down("--output", "json"))
}

func TestMigrateDownAndThePlanStopAtTheOldestSupportedRelease(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())

	got := run(t, "", "migrate", "down", "--target-version", "26", "--database-url", db.URL)
	requireCode(t, ExitRefused, got)
	require.Contains(t, got.stderr, "only to step 27, which is that of release 0.6.0")

	got = run(t, "", "migrate", "plan", "--to", "0.5.0", "--database-url", db.URL)
	requireCode(t, ExitUsage, got)
	require.Contains(t, got.stderr, "choose one of 0.6.0, 0.7.0")
}

func TestARollbackOfSuspendedJobsNeedsConsent(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	db.Administer(t, `
		insert into waggle.queue (tenant, name) values ('`+defaultTenant.String()+`', 'shop.normal');
		insert into waggle.consumer_group (id, queue_id, name, delivery) overriding system value
		select -1, id, 'tasks', 'key' from waggle.queue;
		insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, sealed, pushed_at, error, retry_count, key_hash, due_at, job)
		select id, 1, 'tasks', n, gen_random_uuid(), '', '', false, now(), '', 0, 0, 'infinity', gen_random_uuid()
		from waggle.queue, generate_series(1, 3) n`)
	plan := func(release string) string {
		return run(t, "", "migrate", "plan", "--to", release, "--database-url", db.URL).stdout
	}
	require.Contains(t, plan("0.6.0"), `queue "shop.normal", with 3 suspended jobs`)
	db.Administer(t, "update waggle.replay set due_at = now() where record_offset = 1")

	args := []string{"migrate", "down", "--target-version", "27", "--database-url", db.URL}
	got := run(t, "", args...)
	requireCode(t, ExitRefused, got)
	require.Regexp(t, `suspended-jobs: .*\(queue "shop.normal", with 2 suspended jobs\)`, got.stderr)
	require.Contains(t, got.stderr, "repeat the command with --accept-loss suspended-jobs")
	require.Contains(t, run(t, "", append(args, "--json")...).stdout, `"name": "suspended-jobs"`)
	requireCode(t, ExitRefused, run(t, "", append(args, "--accept-loss", "signals")...))
	requireCode(t, ExitUsage, run(t, "", append(args, "--accept-loss", "all")...))
	require.Contains(t, plan("0.6.0"), "$ waggle migrate down --target-version 27 --accept-loss suspended-jobs\n")

	got = run(t, "", append(args, "--accept-loss", "suspended-jobs")...)
	requireCode(t, ExitDone, got)
	require.Contains(t, got.stdout, "moved 2 suspended jobs to the dead letters")
	require.NotContains(t, run(t, "", args...).stdout, "suspended")

	var letters, replays int
	const count = "select (select count(*) from waggle.dead_letter), (select count(*) from waggle.replay)"
	require.NoError(t, testkit.ConnectTo(t, db.URL).QueryRow(t.Context(), count).Scan(&letters, &replays))
	require.Equal(t, []int{2, 1}, []int{letters, replays})
}
