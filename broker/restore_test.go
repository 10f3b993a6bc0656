package broker

import (
	"context"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/local"
	"waggle/pg/pgtest"
)

func TestARestoreUnderRunningBrokersKeepsTenantsApart(t *testing.T) {
	t.Parallel()
	tb := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 2, quiet)
	first, second := tb.brokers[0], tb.brokers[1]
	programs, _, err := local.FindPrograms(t.Context())
	require.NoError(t, err)
	run := func(program string, args ...string) {
		args = append(args, "--dbname", tb.database.SuperURL)
		said, err := exec.CommandContext(t.Context(), filepath.Join(programs, program), args...).CombinedOutput()
		require.NoError(t, err, "%s", said)
	}
	tb.stopPeriodicPolls(first)

	tb.push(first, "kept", "p", 0, 1)
	dump := filepath.Join(t.TempDir(), "dump")
	run("pg_dump", "--format", "custom", "--file", dump)
	tb.push(first, "mine", "p", 0, 1)
	lost, err := first.UseTopic(t.Context(), DefaultTenant, "mine", 0)
	require.NoError(t, err)
	run("pg_restore", "--clean", "--single-transaction", dump)

	other := uuid.New()
	require.Equal(t, Queued, second.Push(t.Context(), other, "", []PushItem{item("theirs", "p", 1)})[0].Status)
	tb.push(first, "mine", "p", 2, 3)

	theirs := request("theirs")
	theirs.Tenant = other
	require.Equal(t, numbers(1, 2), payloads(tb.pop(second, theirs)))
	require.Equal(t, numbers(2, 3), payloads(tb.pop(second, request("mine"))))

	created, err := first.UseTopic(t.Context(), other, "theirs", 0)
	require.NoError(t, err)
	require.NotEqual(t, lost.QueueID, created.QueueID, "clients may still hold the lost queue's ID")
}

// emptyAgain has the effect of restoring a dump of an empty installation. It restarts the sequences first, which
// blocks background inserts: a row added after its table was emptied would collide with a later ID.
const emptyAgain = `
	set session_replication_role = replica;
	update waggle.schema_step set name = name;
	do $$ declare r record; begin
		for r in select c.oid::regclass as name, c.relkind from pg_class c
			where c.relnamespace = (select relnamespace from pg_class where oid = 'waggle.queue'::regclass)
			and c.relkind in ('r', 'S') and c.relname not in ('schema_step', 'gate', 'installation', 'leader')
			order by c.relkind = 'r'
		loop
			execute format(case r.relkind when 'r' then 'delete from %s' else 'alter sequence %s restart' end, r.name);
		end loop;
	end $$`

// firstQueue prints everything that belongs to the queue and the partition with the ID 1.
const firstQueue = `select concat_ws(E'\n',
	(select array_agg(t order by t) from waggle.queue t where id = 1),
	(select array_agg(t order by t) from waggle.partition t where queue_id = 1),
	(select array_agg(t order by t) from waggle.consumer_group t where queue_id = 1),
	(select array_agg(t order by t) from waggle.dead_letter t where queue_id = 1),
	(select array_agg(t order by t) from waggle.segment t where partition_id = 1),
	(select array_agg(t order by t) from waggle.log_start t where partition_id = 1),
	(select array_agg(t order by t) from waggle.cursor t where partition_id = 1),
	(select array_agg(t order by t) from waggle.open_message t where partition_id = 1),
	(select array_agg(t order by t) from waggle.stream_state t where partition_id = 1),
	(select array_agg(t order by t) from waggle.trace t where partition_id = 1))`

// staleCaller is a tenant's view of the queue "q" from before a restore.
type staleCaller struct {
	*testBundle
	b     *Broker
	queue SQSQueue
	// leased is from the group "leased".
	leased *PopAnswer
	stream string
}

// fill gives a tenant the queue "q" with three messages and three groups, of which two hold a lease.
func (tb *testBundle) fill(b *Broker, tenant uuid.UUID) (leased *PopAnswer) {
	t := tb.t
	results := b.Push(t.Context(), tenant, "", []PushItem{item("q", "0", 0), item("q", "0", 1), item("q", "0", 2)})
	require.Equal(t, Queued, results[0].Status, results[0].Cause)
	_, err := b.UseTopic(t.Context(), tenant, "q", 0)
	require.NoError(t, err)

	req := request("q")
	req.Tenant, req.Batch, req.AutoAck = tenant, 1, true
	require.Len(t, payloads(tb.pop(b, req)), 1)
	req.Group, req.AutoAck = "leased", false
	leased = tb.pop(b, req)
	req.Group, req.Delivery = SQSGroup, PerMessage
	require.Len(t, payloads(tb.pop(b, req)), 1)
	return leased
}

// ack completes the first message without naming a lease.
func (c *staleCaller) ack() *AckItem {
	ack := acksOf(c.leased, AckCompleted)[0]
	ack.Lease = ""
	return &ack
}

// requireStored checks that the caller's queue has been created again, with only these messages.
func (c *staleCaller) requireStored(want []string) {
	req := request("q")
	req.Group = "reader"
	require.Equal(c.t, want, payloads(c.pop(c.b, req)))
}

func (c *staleCaller) requireNoMessages(req PopRequest) {
	require.Empty(c.t, payloads(c.pop(c.b, req)))
}

func errorOf[T any](_ T, err error) error { return err }

// staleCalls must leave the other tenant's queue alone.
var staleCalls = map[string]func(ctx context.Context, c *staleCaller){
	"push": func(_ context.Context, c *staleCaller) {
		c.push(c.b, "q", "0", 7, 8)
		c.requireStored(numbers(7, 8))
	},
	"push of a lost duplicate": func(_ context.Context, c *staleCaller) {
		c.push(c.b, "q", "0", 1, 2)
		c.requireStored(numbers(1, 2))
	},
	"push to a new partition": func(_ context.Context, c *staleCaller) {
		c.push(c.b, "q", "new", 7, 8)
		c.requireStored(numbers(7, 8))
	},
	"push by key": func(ctx context.Context, c *staleCaller) {
		keyed := keyedItem("k", 7)
		require.Equal(c.t, Queued, c.b.Push(ctx, DefaultTenant, "", []PushItem{keyed})[0].Status)
		c.requireStored(numbers(7, 8))
	},
	"transaction with a push": func(_ context.Context, c *staleCaller) {
		require.NoError(c.t, errorOf(c.transact(c.b, Operation{Push: new(item("q", "new", 7))})))
		c.requireStored(numbers(7, 8))
	},
	"append": func(ctx context.Context, c *staleCaller) {
		message := Accepted{PushItem: item("q", "0", 7), Tenant: DefaultTenant, ID: uuid.New()}
		require.NoError(c.t, c.b.Append(ctx, AppendRequest{Messages: []Accepted{message}}))
		c.requireStored(numbers(7, 8))
	},
	"pop": func(_ context.Context, c *staleCaller) {
		c.requireNoMessages(request("q"))
	},
	"pop of a new group": func(_ context.Context, c *staleCaller) {
		req := request("q")
		req.Group = "new"
		c.requireNoMessages(req)
	},
	"pop of one partition": func(_ context.Context, c *staleCaller) {
		req := request("q")
		req.Group, req.Pinned, req.Partition = "new", true, "0"
		c.requireNoMessages(req)
	},
	"pop of single messages": func(_ context.Context, c *staleCaller) {
		req := request("q")
		req.Group, req.Delivery = SQSGroup, PerMessage
		c.requireNoMessages(req)
	},
	"ack": func(ctx context.Context, c *staleCaller) {
		require.Equal(c.t, textNotOwned, c.b.Ack(ctx, DefaultTenant, "leased", []AckItem{*c.ack()})[0].Error)
	},
	"ack of a single message": func(ctx context.Context, c *staleCaller) {
		require.Equal(c.t, textNotOwned, c.b.Ack(ctx, DefaultTenant, SQSGroup, []AckItem{*c.ack()})[0].Error)
	},
	"transaction with an ack": func(_ context.Context, c *staleCaller) {
		c.rollsBack(c.b, ReasonAckRejected, textNotOwned, Operation{Ack: c.ack(), Group: "leased"})
	},
	"stream cycle": func(ctx context.Context, c *staleCaller) {
		cycle := Cycle{
			Tenant: DefaultTenant, QueryID: c.stream, PartitionID: c.ack().PartitionID,
			State: []StateOp{{Key: "k", Value: []byte("1")}},
		}
		require.ErrorIs(c.t, errorOf(c.b.Cycle(ctx, cycle)), ErrNotFound)
	},
	"Kafka produce": func(ctx context.Context, c *staleCaller) {
		records := &segment.Builder{}
		records.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte("7")}), segment.Hash{})
		batch := ProduceBatch{Segments: []*segment.Builder{records}, Format: segment.Format, Producer: -1}
		produce := ProduceRequest{Tenant: DefaultTenant, Queue: "q", Partition: 1, Batches: []ProduceBatch{batch}}
		require.ErrorIs(c.t, errorOf(c.b.Produce(ctx, produce)), ErrUnknownTopic)
	},
	"Kafka offsets": func(ctx context.Context, c *staleCaller) {
		answers, err := c.b.TopicOffsets(ctx, DefaultTenant,
			[]OffsetQuery{{TopicPartition: TopicPartition{Topic: "q", Partition: 0}}})
		require.NoError(c.t, err)
		require.ErrorIs(c.t, answers[0].Err, ErrUnknownTopic)
	},
	"SQS send": func(ctx context.Context, c *staleCaller) {
		sent := c.b.SendSQS(ctx, SQSSend{Queue: c.queue, Items: []PushItem{item("q", "new", 7)}})
		require.ErrorIs(c.t, sent[0].Err, ErrQueueChanged)
	},
	"SQS receive": func(ctx context.Context, c *staleCaller) {
		receive := SQSReceive{Queue: c.queue, Delivery: PerMessage, Batch: 1, Visibility: time.Minute}
		require.ErrorIs(c.t, errorOf(c.b.ReceiveSQS(ctx, receive)), ErrQueueChanged)
	},
	"SQS delayed send": func(ctx context.Context, c *staleCaller) {
		require.ErrorIs(c.t, c.b.ReservePartitions(ctx, c.queue, []string{"new"}), ErrQueueChanged)
	},
	"SQS purge": func(ctx context.Context, c *staleCaller) {
		require.Error(c.t, c.b.PurgeSQSQueue(ctx, c.queue, PerMessage))
	},
	"group settings": func(ctx context.Context, c *staleCaller) {
		pause := ConfigureGroupRequest{Tenant: DefaultTenant, Queue: "q", Group: "leased", Paused: new(true)}
		_, _ = c.b.ConfigureGroup(ctx, pause) // it may create the queue again, or ask for a retry
	},
	"dead-lettering an open message": func(ctx context.Context, c *staleCaller) {
		open := OpenMessageRef{Tenant: DefaultTenant, Queue: "q", Partition: "0", Group: SQSGroup}
		require.Error(c.t, c.b.DeadLetterOpenMessage(ctx, open))
	},
	"trace": func(ctx context.Context, c *staleCaller) {
		trace := TraceRequest{Tenant: DefaultTenant, PartitionID: c.ack().PartitionID, TransactionID: "txn-0"}
		trace.Group, trace.EventType, trace.Data = "leased", "info", []byte("{}")
		require.Error(c.t, errorOf(c.b.Trace(ctx, trace)))
	},
}

// Each call is the first to reach the database after a restore that has given all its cached IDs to another tenant.
func TestNoCallTrustsRowIDsFromBeforeARestore(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	tb := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 2, quiet, func(c *Config) { c.SubscriptionMode = "all" })
	stale, fresh := tb.brokers[0], tb.brokers[1]
	tb.stopPeriodicPolls(stale, fresh)
	conn := tb.connect()
	// Without privileges on the sequences, brokers cannot skip the lost IDs.
	tb.database.Administer(t, "revoke all on all sequences in schema waggle from "+pgtest.Role)
	restore := func(noticing *Broker) {
		require.NoError(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
			return errorOf(tx.Exec(t.Context(), emptyAgain))
		}))
		require.NoError(t, errorOf(pg.ReadValue[int](t.Context(), noticing.db, "select $1::int", 1)))
	}
	theirs := func() (rows string) {
		require.NoError(t, conn.QueryRow(t.Context(), firstQueue).Scan(&rows))
		return rows
	}

	for name, call := range staleCalls {
		t.Run(name, func(t *testing.T) {
			c := &staleCaller{testBundle: new(*tb), b: stale}
			c.t = t
			restore(stale)
			c.leased = c.fill(stale, DefaultTenant)
			c.queue, _ = stale.CachedSQSQueue(DefaultTenant, "q")
			require.EqualValues(t, 1, c.queue.ID())
			require.NoError(t, stale.FlushTouched(t.Context()), "or it would notice the restore in the background")

			restore(fresh)
			c.fill(fresh, uuid.New())
			c.stream = c.register(fresh, "stream")
			before := theirs()

			call(t.Context(), c)
			require.Equal(t, before, theirs())
		})
	}
}
