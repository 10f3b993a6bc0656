package node_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/outbox"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// connectorsFile writes a connectors file and returns the setting that names it.
func connectorsFile(t testing.TB, format string, args ...any) string {
	path := filepath.Join(t.TempDir(), "connectors.yml")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return "WAGGLE_CONNECTORS=" + path
}

func runSQL(t testing.TB, conn *pgx.Conn, statement string, args ...any) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statement, args...)
	require.NoError(t, err)
}

func awaitSQL(t testing.TB, conn *pgx.Conn, condition string) {
	t.Helper()
	require.Eventually(t, func() (holds bool) {
		return conn.QueryRow(t.Context(), "select "+condition).Scan(&holds) == nil && holds
	}, 90*time.Second, 50*time.Millisecond, condition)
}

// receiveMessages pops until it has at least n messages.
func receiveMessages(t testing.TB, c *client.Client, queue string, n int) (messages []client.Message) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); len(messages) < n; {
		require.True(t, time.Now().Before(deadline), "%s has %d of %d messages", queue, len(messages), n)
		got, err := c.Pop(t.Context(), client.PopRequest{Queue: queue, Batch: 10000, Partitions: -1, AutoAck: true, Wait: true})
		if require.NoError(t, err); got != nil {
			messages = append(messages, got.Messages...)
		}
	}
	return messages
}

func payloadsByKey(messages []client.Message) map[string][]string {
	payloads := map[string][]string{}
	for _, m := range messages {
		payloads[m.Key] = append(payloads[m.Key], string(m.Data))
	}
	return payloads
}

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
		runSQL(t, connections(t, application, 1)[0], shell{T: t}.run(0, "", "outbox ddl"))
		settings = append(settings, connectorsFile(t, "outboxes: {app: {databaseUrl: %q, after: delete}}", application))
	}
	brokers, conns := startCluster(t, database, 3, settings...), connections(t, application, 16)
	runSQL(t, conns[0], `create table counter (key int primary key, n int); insert into counter select generate_series(0, 999), 0`)
	var stop atomic.Bool
	var committed atomic.Int64
	var writers errgroup.Group
	finish := func() error { stop.Store(true); return writers.Wait() }
	defer finish()
	for _, conn := range conns {
		writers.Go(func() (err error) {
			for err == nil && !stop.Load() {
				sign, end := -1, "rollback"
				if rand.IntN(10) > 0 {
					sign, end = 1, "commit"
					committed.Add(1)
				}
				_, err = conn.Exec(ctx, fmt.Sprintf(`begin; with c as (update counter set n = n + 1 where key = %d returning *)
					insert into %s (topic, key, payload) select 'q', key, to_json(n * %d) from c; select pg_sleep(random() / 50); %s`, rand.IntN(1000), table, sign, end))
			}
			return err
		})
	}
	leader, epoch, _ := brokers.awaitLeader(t, brokers[0], 0)
	for round := range 3 {
		time.Sleep(time.Second + rand.N(time.Second))
		old, frozen := leader, freeze && round == 1
		if frozen {
			old.signal(syscall.SIGSTOP)
			defer old.signal(syscall.SIGCONT)
		} else {
			old.kill()
		}
		if leader, epoch, _ = brokers.awaitLeader(t, brokers.others(old)[0], epoch); frozen {
			time.Sleep(time.Second)
			old.signal(syscall.SIGCONT)
		} else {
			old.restart(t)
		}
	}
	require.NoError(t, finish())
	awaitSQL(t, conns[0], "count(*) = 0 from "+table)
	c := newClient(t, leader.url)
	messages := append(receiveMessages(t, c, "q", int(committed.Load())), firedMessages(t, c, "q")...)
	require.EqualValues(t, committed.Load(), len(messages))
	for key, payloads := range payloadsByKey(messages) {
		for i, payload := range payloads {
			require.Equal(t, strconv.Itoa(i+1), payload, "key %s: %v", key, payloads)
		}
	}
	t.Logf("%d rows relayed", len(messages))
}

func TestOutboxLateScheduledAndFailedRows(t *testing.T) {
	t.Parallel()
	ctx, database := t.Context(), pgtest.New(t, pgtest.Finalized()).URL
	s, conns := shell{T: t, url: startCluster(t, database, 1)[0].url}, connections(t, database, 2)
	c, stream := newClient(t, s.url), outbox.NewStream[string]("q", client.WithKey("k"))
	late, err := conns[1].Begin(ctx)
	require.NoError(t, err)
	require.NoError(t, stream.Send(ctx, late, "late", client.WithHeader("h", "v"), client.WithSchemaVersion(2)))
	runSQL(t, conns[0], `insert into waggle.outbox (topic, key, payload, headers) values ('q', 'k', '"repaired"', '[1]')`)
	for range 3 {
		runSQL(t, conns[0], `insert into waggle.outbox (topic, key, payload) select 'q', 'k', '1' from generate_series(1, 1500)`)
		require.Equal(t, 1500, len(receiveMessages(t, c, "q", 1500)))
	}
	require.NoError(t, late.Commit(ctx))
	db := stdlib.OpenDB(*conns[0].Config())
	defer db.Close()
	next, err := db.Begin()
	require.NoError(t, err)
	require.NoError(t, cmp.Or(stream.SendSQL(ctx, next, "next"), next.Commit()))
	got := receiveMessages(t, c, "q", 2)
	require.Equal(t, []string{`"late"`, `"next"`}, payloadsByKey(got)["k"])
	require.Equal(t, "map[h:v] 2", fmt.Sprint(got[0].Headers, got[0].SchemaVersion))

	require.Contains(t, s.run(0, "", "outbox failed"), "headers must be an object")
	require.Contains(t, s.run(0, "", "connector list"), "1 failed")
	runSQL(t, conns[0], `update waggle.outbox set headers = null`)
	s.run(0, "", "outbox retry")
	require.Equal(t, `"repaired"`, string(receiveMessages(t, c, "q", 1)[0].Data))

	due := time.Now().Add(time.Second).Truncate(time.Millisecond)
	runSQL(t, conns[0], `insert into waggle.outbox (topic, payload, scheduled_at) values ('q', '1', $1)`, due)
	require.False(t, receiveMessages(t, c, "q", 1)[0].CreatedAt.Before(due))
}

func TestOwnOutboxIsRepairedRoutedAndPruned(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := connections(t, database, 1)[0]
	runSQL(t, conn, `create table "My ""Events" (id bigserial primary key, "order" text, body json);
		insert into "My ""Events" ("order", body) values ('order.paid', '1'), ('other', '2'), ('order.a.b', '3'), ('order.old', '4')`)
	m := newMember(t, "broker", database, connectorsFile(t, `
outboxes:
  app:
    table: My "Events
    columnMapping: {topic: order, payload: body}
    retentionDays: 1
    routes: [{topicPattern: order.*, queues: [a, b]}, {topicPattern: order.**, queues: [b]}]`))
	runSQL(t, conn, repairScript(t, m))
	runSQL(t, conn, `update "My ""Events" set key = 'k'; update "My ""Events" set state = 'sent', updated_at = now() - interval '2 days' where id = 4`)
	m.restart(t)
	c := newClient(t, m.url)
	awaitSQL(t, conn, `string_agg(state, ' ' order by id) = 'sent dead sent' from "My ""Events"`)

	// A relay that died after its append leaves an expired claim.
	runSQL(t, conn, `update "My ""Events" set state = 'processing', lease_expires_at = now() where id = 1; update "My ""Events" set "order" = 'order.x' where id = 2`)
	require.Contains(t, shell{T: t, url: m.url}.run(0, "", "outbox failed app"), "no route matches")
	shell{T: t, url: m.url}.run(0, "", "outbox retry app --id 2")
	awaitSQL(t, conn, `bool_and(state = 'sent') from "My ""Events"`)
	require.Equal(t, []string{"1", "2"}, payloadsByKey(firedMessages(t, c, "a"))["k"])
	require.Equal(t, []string{"1", "3", "2"}, payloadsByKey(firedMessages(t, c, "b"))["k"])
}

// repairScript starts a broker that must refuse its table, and returns the statements it prints.
func repairScript(t *testing.T, m *member) string {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	command := exec.CommandContext(ctx, program, "serve")
	command.Env = m.environ
	output, err := command.CombinedOutput()
	require.Error(t, err)
	statements := regexp.MustCompile(`(?m)^\s*(alter|create|update) .*;$`).FindAllString(string(output), -1)
	require.NotEmpty(t, statements, "%s", output)
	return strings.Join(statements, "\n")
}

func TestQueueBoxOutboxNeedsNoMapping(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := connections(t, database, 1)[0]
	runSQL(t, conn, `create table outbox (id uuid primary key default gen_random_uuid(), topic varchar(255) not null, key varchar(255), payload jsonb not null,
		headers jsonb not null default '{}', aggregate_type varchar(255), state varchar(50) default 'pending', attempt int default 0, max_attempts int default 5,
		scheduled_at timestamptz default now(), created_at timestamptz default now(), updated_at timestamptz default now(), claimed_at timestamptz,
		claim_token uuid, lease_expires_at timestamptz, last_error text, sequence bigserial);
		create index on outbox (state, scheduled_at) where state = 'pending';
		create index on outbox (key, sequence) where state in ('pending', 'processing');
		insert into outbox (topic, payload) values ('q', '7')`)
	c := newClient(t, startCluster(t, database, 1, connectorsFile(t, "outboxes: {app: {}}")).urls()...)
	require.Equal(t, "7", string(receiveMessages(t, c, "q", 1)[0].Data))
	awaitSQL(t, conn, "state = 'sent' from outbox")
}
