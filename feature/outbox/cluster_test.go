package outbox_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/outbox"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestOutboxSurvivesKilledLeaders(t *testing.T) { relayThroughFaults(t, "waggle.outbox", false) }

func TestOutboxesSurviveKilledAndFrozenLeaders(t *testing.T) {
	longtest.Require(t)
	for _, table := range []string{"waggle.outbox", "outbox"} {
		t.Run(table, func(t *testing.T) { relayThroughFaults(t, table, true) })
	}
}

// relayThroughFaults numbers each key's rows under a row lock. A rolled-back row has a negative number.
func relayThroughFaults(t *testing.T, table string, freeze bool) {
	ctx, database := t.Context(), pgtest.New(t, pgtest.Finalized()).URL
	application, settings := database, []string{}
	if table == "outbox" {
		application = pgtest.New(t).URL
		testkit.RunSQL(t, testkit.Connections(t, application, 1)[0], testkit.Shell{T: t}.Run(0, "", "outbox ddl"))
		settings = append(
			settings,
			testkit.ConnectorsFile(t, "outboxes: {app: {databaseUrl: %q, after: delete}}", application),
		)
	}
	brokers, conns := testkit.StartCluster(t, database, 3, settings...), testkit.Connections(t, application, 16)
	testkit.RunSQL(
		t,
		conns[0],
		`create table counter (key int primary key, n int); insert into counter select generate_series(0, 999), 0`,
	)
	var stop atomic.Bool
	var committed atomic.Int64
	var writers errgroup.Group
	finish := func() error { stop.Store(true); return writers.Wait() }
	defer func() { _ = finish() }()
	for _, conn := range conns {
		writers.Go(func() (err error) {
			for err == nil && !stop.Load() {
				sign, end := -1, "rollback"
				if rand.IntN(10) > 0 {
					sign, end = 1, "commit"
					committed.Add(1)
				}
				_, err = conn.Exec(
					ctx,
					fmt.Sprintf(`begin; with c as (update counter set n = n + 1 where key = %d returning *)
					insert into %s (topic, key, payload) select 'q', key, to_json(n * %d) from c;
					select pg_sleep(random() / 50); %s`, rand.IntN(1000), table, sign, end),
				)
			}
			return err
		})
	}
	leader, epoch, _ := brokers.AwaitLeader(t, brokers[0], 0)
	for round := range 3 {
		testkit.Pause(time.Second, 2*time.Second)
		old, frozen := leader, freeze && round == 1
		if frozen {
			old.Signal(syscall.SIGSTOP)
			defer old.Signal(syscall.SIGCONT)
		} else {
			old.Kill()
		}
		if leader, epoch, _ = brokers.AwaitLeader(t, brokers.Others(old)[0], epoch); frozen {
			testkit.Pace(time.Second)
			old.Signal(syscall.SIGCONT)
		} else {
			old.Restart(t)
		}
	}
	require.NoError(t, finish())
	testkit.AwaitSQL(t, conns[0], "count(*) = 0 from "+table)
	c := testkit.NewClient(t, leader.URL)
	messages := append(testkit.ReceiveMessages(t, c, "q", int(committed.Load())), testkit.FiredMessages(t, c, "q")...)
	require.EqualValues(t, committed.Load(), len(messages))
	for key, payloads := range testkit.PayloadsByKey(messages) {
		for i, payload := range payloads {
			require.Equal(t, strconv.Itoa(i+1), payload, "key %s: %v", key, payloads)
		}
	}
	t.Logf("%d rows relayed", len(messages))
}

func TestOutboxLateScheduledAndFailedRows(t *testing.T) {
	t.Parallel()
	ctx, database := t.Context(), pgtest.New(t, pgtest.Finalized()).URL
	s, conns := testkit.Shell{
		T:   t,
		URL: testkit.StartCluster(t, database, 1)[0].URL,
	}, testkit.Connections(
		t,
		database,
		2,
	)
	c, stream := testkit.NewClient(t, s.URL), outbox.NewStream[string]("q", client.WithKey("k"))
	late, err := conns[1].Begin(ctx)
	require.NoError(t, err)
	require.NoError(t, stream.Send(ctx, late, "late", client.WithHeader("h", "v"), client.WithSchemaVersion(2)))
	testkit.RunSQL(
		t,
		conns[0],
		`insert into waggle.outbox (topic, key, payload, headers) values ('q', 'k', '"repaired"', '[1]')`,
	)
	for range 3 {
		testkit.RunSQL(
			t,
			conns[0],
			`insert into waggle.outbox (topic, key, payload) select 'q', 'k', '1' from generate_series(1, 1500)`,
		)
		require.Equal(t, 1500, len(testkit.ReceiveMessages(t, c, "q", 1500)))
	}
	require.NoError(t, late.Commit(ctx))
	db := stdlib.OpenDB(*conns[0].Config())
	defer func() { _ = db.Close() }()
	next, err := db.Begin()
	require.NoError(t, err)
	require.NoError(t, cmp.Or(stream.SendSQL(ctx, next, "next"), next.Commit()))
	got := testkit.ReceiveMessages(t, c, "q", 2)
	require.Equal(t, []string{`"late"`, `"next"`}, testkit.PayloadsByKey(got)["k"])
	require.Equal(t, "map[h:v] 2", fmt.Sprint(got[0].Headers, got[0].SchemaVersion))

	require.Contains(t, s.Run(0, "", "outbox failed"), "headers must be an object")
	require.Contains(t, s.Run(0, "", "connector list"), "1 failed")
	testkit.RunSQL(t, conns[0], `update waggle.outbox set headers = null`)
	s.Run(0, "", "outbox retry")
	require.Equal(t, `"repaired"`, string(testkit.ReceiveMessages(t, c, "q", 1)[0].Data))

	due := time.Now().Add(time.Second).Truncate(time.Millisecond)
	testkit.RunSQL(t, conns[0], `insert into waggle.outbox (topic, payload, scheduled_at) values ('q', '1', $1)`, due)
	require.False(t, testkit.ReceiveMessages(t, c, "q", 1)[0].CreatedAt.Before(due))
}

func TestOwnOutboxIsRepairedRoutedAndPruned(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.Connections(t, database, 1)[0]
	testkit.RunSQL(t, conn, `create table "My ""Events" (id bigserial primary key, "order" text, body json);
		insert into "My ""Events" ("order", body) values
			('order.paid', '1'), ('other', '2'), ('order.a.b', '3'), ('order.old', '4')`)
	m := testkit.NewMember(t, "broker", database, testkit.ConnectorsFile(t, `
outboxes:
  app:
    table: My "Events
    columnMapping: {topic: order, payload: body}
    retentionDays: 1
    routes: [{topicPattern: order.*, queues: [a, b]}, {topicPattern: order.**, queues: [b]}]`))
	testkit.RunSQL(t, conn, repairScript(t, m))
	testkit.RunSQL(
		t,
		conn,
		`update "My ""Events" set key = 'k';
		update "My ""Events" set state = 'sent', updated_at = now() - interval '2 days' where id = 4`,
	)
	m.Restart(t)
	c := testkit.NewClient(t, m.URL)
	testkit.AwaitSQL(t, conn, `string_agg(state, ' ' order by id) = 'sent dead sent' from "My ""Events"`)

	// A relay that died after its append leaves an expired claim.
	testkit.RunSQL(
		t,
		conn,
		`update "My ""Events" set state = 'processing', lease_expires_at = now() where id = 1;
		update "My ""Events" set "order" = 'order.x' where id = 2`,
	)
	require.Contains(t, testkit.Shell{T: t, URL: m.URL}.Run(0, "", "outbox failed app"), "no route matches")
	testkit.Shell{T: t, URL: m.URL}.Run(0, "", "outbox retry app --id 2")
	testkit.AwaitSQL(t, conn, `bool_and(state = 'sent') from "My ""Events"`)
	require.Equal(t, []string{"1", "2"}, testkit.PayloadsByKey(testkit.FiredMessages(t, c, "a"))["k"])
	require.Equal(t, []string{"1", "3", "2"}, testkit.PayloadsByKey(testkit.FiredMessages(t, c, "b"))["k"])
}

// repairScript starts a broker that must refuse its table, and returns the statements it prints.
func repairScript(t *testing.T, m *testkit.Member) string {
	program := testkit.Program(t) // the build must not use up the timeout
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	command := exec.CommandContext(ctx, program, "serve")
	command.Env = m.Environ
	output, err := command.CombinedOutput()
	require.Error(t, err)
	statements := regexp.MustCompile(`(?m)^\s*(alter|create|update) .*;$`).FindAllString(string(output), -1)
	require.NotEmpty(t, statements, "%s", output)
	return strings.Join(statements, "\n")
}

func TestQueueBoxOutboxNeedsNoMapping(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.Connections(t, database, 1)[0]
	testkit.RunSQL(
		t,
		conn,
		`create table outbox (id uuid primary key default gen_random_uuid(), topic varchar(255) not null,
		key varchar(255), payload jsonb not null,
		headers jsonb not null default '{}', aggregate_type varchar(255),
		state varchar(50) default 'pending', attempt int default 0, max_attempts int default 5,
		scheduled_at timestamptz default now(), created_at timestamptz default now(),
		updated_at timestamptz default now(), claimed_at timestamptz,
		claim_token uuid, lease_expires_at timestamptz, last_error text, sequence bigserial);
		create index on outbox (state, scheduled_at) where state = 'pending';
		create index on outbox (key, sequence) where state in ('pending', 'processing');
		insert into outbox (topic, payload) values ('q', '7')`,
	)
	c := testkit.NewClient(
		t,
		testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, "outboxes: {app: {}}")).URLs()...,
	)
	require.Equal(t, "7", string(testkit.ReceiveMessages(t, c, "q", 1)[0].Data))
	testkit.AwaitSQL(t, conn, "state = 'sent' from outbox")
}
