package pg_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// epochFixture is a finalized database in which two tenants can have a Kafka group with a member.
type epochFixture struct {
	*testing.T
	db *pgtest.Database
}

func newEpochFixture(t *testing.T, options ...pgtest.Option) epochFixture {
	f := epochFixture{t, pgtest.New(t, append(options, pgtest.Finalized())...)}
	f.run(`insert into waggle.kafka_group (tenant, name) values (gen_random_uuid(), 'g'), (gen_random_uuid(), 'g')`)
	f.addMembers()
	return f
}

func (f epochFixture) run(sql string) {
	f.Helper()
	f.db.Administer(f, sql)
}

func (f epochFixture) number(sql string) (n int64) {
	f.Helper()
	conn, err := pgtest.Connect(f.Context(), f.db.SuperURL)
	require.NoError(f, err)
	defer func() { _ = conn.Close(context.Background()) }()
	require.NoError(f, conn.QueryRow(f.Context(), sql).Scan(&n))
	return n
}

func (f epochFixture) addMembers() {
	f.run(`insert into waggle.kafka_member (tenant, group_name, id, instance_id, client_id, host, session_timeout,
			rebalance_timeout, size, pending, joined, synced, seen_at)
		select tenant, name, 'm', '', '', '', '1m', '1m', 0, false, false, false, now() from waggle.kafka_group`)
}

func (f epochFixture) members() int64 { return f.number("select count(*) from waggle.kafka_member") }
func (f epochFixture) epochs() int64  { return f.number("select count(*) from waggle.kafka_epoch") }
func (f epochFixture) epoch() int64   { return f.number("select max(epoch) from waggle.kafka_epoch") }

// open returns the pools of a broker that has not connected yet.
func (f epochFixture) open(url string) *pg.DB {
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(f.Context(), pg.Config{URL: url, MaxConns: 8, Knows: knows})
	require.NoError(f, err)
	f.Cleanup(db.Close)
	return db
}

// start returns the pools of a broker that has connected.
func (f epochFixture) start(url string) *pg.DB {
	f.Helper()
	db := f.open(url)
	_, err := db.SchemaVersion(f.Context())
	require.NoError(f, err)
	return db
}

// reconnect makes a broker open a new connection.
func (f epochFixture) reconnect(db *pg.DB) {
	f.Helper()
	db.Pool().Reset()
	_, err := pg.ReadValue[int](f.Context(), db, "select 1")
	require.NoError(f, err)
}

// failOver makes the database look like a promoted standby to the brokers that start from now on.
func (f epochFixture) failOver() {
	f.run(`update waggle.kafka_epoch set server = server || '{"timeline": "earlier", "postmaster": "earlier"}'`)
}

func TestBrokersThatFindANewHistoryTogetherEvictOnceBeforeAnyStatement(t *testing.T) {
	t.Parallel()
	f := newEpochFixture(t)
	f.start(f.db.URL)
	require.EqualValues(t, 2, f.members(), "the first epoch, as after an upgrade, evicts no member")
	first := f.epoch()
	since2026 := f.number("select extract(epoch from now() - '2026-01-01Z')::bigint")
	require.InDelta(t, since2026, first, 3600)

	f.failOver()
	holder, err := pgtest.Connect(t.Context(), f.db.URL)
	require.NoError(t, err)
	defer func() { _ = holder.Close(context.Background()) }()
	commit, err := holder.Begin(t.Context())
	require.NoError(t, err)
	_, err = commit.Exec(t.Context(), "select from waggle.kafka_group for share")
	require.NoError(t, err)

	const brokers = 3
	var reading sync.WaitGroup
	for range brokers {
		db := f.open(f.db.URL)
		reading.Go(func() {
			members, err := pg.ReadValue[int](t.Context(), db, "select count(*) from waggle.kafka_member")
			assert.NoError(t, err)
			assert.Zero(t, members)
		})
	}
	const allWait = `select case when count(*) < 3 then -1 else count(*) filter (where wait_event = 'relation') end
		from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`
	behindFirst := int64(-1)
	for behindFirst < 0 && !t.Failed() {
		behindFirst = f.number(allWait)
	}
	assert.EqualValues(t, brokers-1, behindFirst, "brokers that wait for the table")
	require.NoError(t, commit.Commit(t.Context()))
	reading.Wait()

	require.EqualValues(t, 2, f.epochs())
	require.Greater(t, f.epoch(), first)
	require.EqualValues(t, 1<<16, f.number("select max(generation) from waggle.kafka_group"))
}

func TestEvictionLowersOffsetsBeyondTheEndOfTheLog(t *testing.T) {
	t.Parallel()
	f := newEpochFixture(t)
	f.start(f.db.URL)

	// Of the groups g and idle, in both tenants and in a third, only two have members.
	f.run(`insert into waggle.queue (tenant, name) select tenant, 'q' from waggle.kafka_group;
		insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'q');
		insert into waggle.partition (queue_id, name) select id, '0' from waggle.queue;
		insert into waggle.consumer_group (queue_id, name) select id, g from waggle.queue, unnest('{g,idle}'::text[]) g;
		insert into waggle.cursor (partition_id, group_id, committed, kafka_committed, kafka_offset)
		select p.id, g.id, 9, 9, 60 from waggle.partition p join waggle.consumer_group g using (queue_id)`)
	f.failOver()
	f.start(f.db.URL)

	require.EqualValues(t, 2, f.number("select count(*) from waggle.cursor where kafka_offset = 10"))
	require.EqualValues(t, 4, f.number("select count(*) from waggle.cursor where kafka_offset = 60"))
}

func TestARestoredTableBeginsAnEpoch(t *testing.T) {
	t.Parallel()
	f := newEpochFixture(t)
	f.start(f.db.URL)

	// As pg_restore --clean does, for a dump from a server whose clock was ahead.
	f.run(`set role ` + pgtest.Role + `;
		alter table waggle.kafka_epoch rename to dumped;
		create table waggle.kafka_epoch (like waggle.dumped including all);
		insert into waggle.kafka_epoch select 2000000000, started_at, server from waggle.dumped;
		update waggle.schema_step set name = name`)
	f.start(f.db.URL)

	require.Zero(t, f.members())
	require.EqualValues(t, 2000000001, f.epoch())
}

func TestABrokerThatMayNotWriteConnectsAndBeginsTheEpochLater(t *testing.T) {
	t.Parallel()
	f := newEpochFixture(t)
	f.start(f.db.URL)
	role := fmt.Sprintf("alter role %s in database %q ", pgtest.Role, f.db.Name)

	for _, c := range []struct{ forbid, allow string }{
		{role + "set default_transaction_read_only = on", role + "reset all"},
		{"update waggle.gate set system_floor = system_floor + 100", "update waggle.gate set system_floor = 16"},
	} {
		f.failOver()
		f.run(c.forbid)
		db := f.start(f.db.URL)
		require.Error(t, db.ConfirmServer(t.Context()), c.forbid)
		require.EqualValues(t, 2, f.members(), c.forbid)

		f.run(c.allow)
		db.Pool().Reset()
		require.NoError(t, db.ConfirmServer(t.Context()), c.forbid)
		require.Zero(t, f.members(), c.forbid)
		f.addMembers()
	}
}

func TestARunningBrokerBeginsTheFirstEpochAfterTheMigration(t *testing.T) {
	t.Parallel()
	f := epochFixture{t, pgtest.New(t)}
	db := f.start(f.db.URL)
	require.NoError(t, db.ConfirmServer(t.Context()))

	f.db.Finalize(t)
	_, err := db.SchemaVersion(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.ConfirmServer(t.Context()))
	require.EqualValues(t, 1, f.epochs())
}

func TestWhichEventsOfAServerEvictKafkaMembers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	kinds := map[string]func(epochFixture){
		"plain":       func(epochFixture) {},
		"without WAL": func(f epochFixture) { f.db.SimulateAurora(t) },
		"no table":    func(f epochFixture) { f.run("drop table waggle.kafka_epoch") },
		"no grant":    func(f epochFixture) { f.run("revoke insert on waggle.kafka_epoch from " + pgtest.Role) },
	}
	fixtures := map[string]epochFixture{}
	brokers := map[string]*pg.DB{}
	for kind, prepare := range kinds {
		f := newEpochFixture(t, pgtest.On(server))
		prepare(f)
		fixtures[kind] = f
		brokers[kind] = f.start(f.db.URL)
	}
	plain := fixtures["plain"]

	requireEvicted := func(event string, evicted func(kind string) bool) {
		for kind, f := range fixtures {
			f.reconnect(brokers[kind])
			require.Equal(t, evicted(kind), f.members() == 0, "%s: %s", event, kind)
			if evicted(kind) {
				f.addMembers()
			}

			f.start(f.db.URL).Close()
			require.EqualValues(t, 2, f.members(), "a broker starts after the %s: %s", event, kind)
		}
	}
	onlyWithoutWAL := func(kind string) bool { return kind == "without WAL" }

	server.Stop()
	server.Start()
	requireEvicted("clean restart", onlyWithoutWAL)

	plain.run("select pg_stat_reset_shared('bgwriter')")
	requireEvicted("statistics reset", onlyWithoutWAL)

	// The crash loses an epoch that is ahead of the clock. No standby is there to confirm the next one.
	plain.run("update waggle.kafka_epoch set epoch = 2000000000; select pg_stat_reset_shared('bgwriter')")
	plain.reconnect(brokers["plain"])
	plain.run("update waggle.kafka_epoch set epoch = 1")
	plain.run("alter system set synchronous_standby_names = 'absent'")
	plain.run("alter role current_user set synchronous_commit = local")
	server.StopImmediately()
	server.Start()
	requireEvicted("crash", func(string) bool { return true })
	require.EqualValues(t, 2000000001, plain.epoch())

	// A pooler keeps the broker's connection open while the server behind it changes.
	f := fixtures["without WAL"]
	pooled := f.open(startPooler(t, f.db.URL, 1, false))
	require.NoError(t, pooled.ConfirmServer(t.Context()))
	require.EqualValues(t, 2, f.members())
	f.run("update waggle.schema_step set name = name")
	_, err := pg.ReadValue[int](t.Context(), pooled, "select $1::int", 1)
	require.NoError(t, err)
	require.Zero(t, f.members())
}
