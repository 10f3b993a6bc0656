package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

func TestMigrateDownSaysWhatItDropsAndKeeps(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	down := func(args ...string) string {
		args = append([]string{"migrate", "down", "--target-version", "13", "--database-url", db.URL}, args...)
		got := run(t, "", args...)
		requireCode(t, ExitDone, got)
		return got.stdout
	}

	db.Administer(t, `grant insert on waggle.outbox to public`)
	output := down()
	require.Contains(t, output, "dropped table waggle.source_key\n")
	require.Contains(t, output, "kept table waggle.outbox: it has grants\nrows in waggle.outbox are not relayed")
	require.JSONEq(t, `{"before": 13, "after": 13, "applied": [], "dropped": [],
		"kept": [{"name": "waggle.outbox", "reason": "it has grants"}]}`, down("--output", "json"))

	db.Administer(t, `revoke insert on waggle.outbox from public`)
	require.Contains(t, down(), "dropped table waggle.outbox\ninserts into waggle.outbox fail")
}

func TestMigrateDownPrintsTheCommandsThatResetGroups(t *testing.T) {
	t.Parallel()
	const tenant = "00000000-0000-4000-8000-00000000000b"
	db := pgtest.New(t, pgtest.Finalized())
	db.Administer(t, `
		insert into waggle.queue (tenant, name) values ('`+defaultTenant.String()+`', 'a b'), ('`+tenant+`', 'c');
		insert into waggle.consumer_group (id, queue_id, name, delivery, rate_per_second) overriding system value
		select -1, id, 'mail', 'key', 2 from waggle.queue where name = 'a b';
		insert into waggle.consumer_group (queue_id, name, paused)
		select id, '-' || n, true from waggle.queue, generate_series(10, 30) n where name = 'c'`)
	args := []string{"migrate", "down", "--target-version", "15", "--database-url", db.URL}

	got := run(t, "", args...)
	requireCode(t, ExitRefused, got)
	lines := strings.Split(strings.TrimSpace(got.stdout), "\n")
	require.Equal(t, []string{
		"waggle group configure mail '--queue=a b' --delivery partition --max-in-flight 0 --rate 0",
		"waggle group configure --queue=c --no-paused --tenant " + tenant + " -- -10",
	}, lines[:2])
	require.Equal(t, []string{"# and 2 more"}, lines[20:])
	require.Contains(t, got.stderr, "waggle: 22 consumer groups have settings that earlier releases ignore")

	got = run(t, "", append(args, "--json")...)
	requireCode(t, ExitRefused, got)
	require.Contains(t, got.stdout, `"total": 22`)
}

func TestMigrateDownWarnsOfKafkaTopics(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	db.Administer(t, `insert into waggle.queue (tenant, name, options) values
		(gen_random_uuid(), 'marked', '{"kafka": true}'),
		(gen_random_uuid(), 'plain', '{"defaultPartition": "Default"}'),
		(gen_random_uuid(), 'redirected', '{"defaultPartition": "0"}')`)

	got := run(t, "", "migrate", "down", "--target-version", "15", "--database-url", db.URL)
	requireCode(t, ExitDone, got)
	require.Contains(t, got.stdout, `queues such as ["marked" "redirected"] use`)
}
