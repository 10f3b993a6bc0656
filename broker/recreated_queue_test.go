package broker

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/manage"
	"waggle/pg"
)

func TestWorkOnADeletedQueueSparesItsSuccessor(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	tb.finalize()
	b := tb.brokers[0]
	run := func(t *testing.T, statement string, args ...any) {
		t.Helper()
		_, err := b.db.Pool().Exec(t.Context(), statement, args...)
		require.NoError(t, err)
	}
	create := func(t *testing.T, name string, letters int) TopicSummary {
		t.Helper()
		created, err := b.CreateTopic(t.Context(), TopicRequest{Tenant: DefaultTenant, Name: name})
		require.NoError(t, err)
		run(t, `insert into waggle.partition (queue_id, name)
			select id, unnest('{a,b}'::text[]) from waggle.queue where name = $1`, name)
		run(t, `insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
				transaction_id, payload, error, retry_count, pushed_at)
			select id, id, 'g', n, gen_random_uuid(), n, '', '', 0, now()
			from waggle.queue, generate_series(1, $2::int) n where name = $1`, name, letters)
		return created.TopicSummary
	}
	count := func(t *testing.T, table, name string) (rows int) {
		t.Helper()
		query := "select count(*) from waggle." + table +
			" t join waggle.queue q on q.id = t.queue_id where q.name = $1"
		require.NoError(t, b.db.Pool().QueryRow(t.Context(), query, name).Scan(&rows))
		return rows
	}

	// The first transaction that works on a queue NAME gives that name to the queue NAME-next.
	run(t, `create function public.replace_queue() returns trigger language plpgsql as $$ declare taken text; begin
			select left(name, -5) into taken from waggle.queue where name like '%-next';
			update waggle.queue set name = name || '-old' where name = taken;
			update waggle.queue set name = taken where name = taken || '-next';
			return null; end $$;
		create trigger replaced after delete on waggle.dead_letter execute function public.replace_queue();
		create trigger replaced after insert on waggle.cursor execute function public.replace_queue()`)

	t.Run("the deletion of a topic", func(t *testing.T) {
		old := create(t, "topic", 0)
		_, err := b.DeleteQueue(t.Context(), DefaultTenant, "topic")
		require.NoError(t, err)
		create(t, "topic", 1)

		existed, err := b.DeleteTopic(t.Context(), DefaultTenant, old)
		require.NoError(t, err)
		require.False(t, existed)
		require.Equal(t, 1, count(t, "dead_letter", "topic"))
	})
	t.Run("the deletion of a queue", func(t *testing.T) {
		create(t, "queue", 1)
		create(t, "queue-next", 1)

		_, err := b.DeleteQueue(t.Context(), DefaultTenant, "queue")
		require.NoError(t, err)
		require.Equal(t, 1, count(t, "dead_letter", "queue"))
	})
	t.Run("the deletion of dead letters", func(t *testing.T) {
		create(t, "letters", manage.DeadLetterBatch)
		create(t, "letters-next", 1)

		_, err := b.DeleteDeadLetters(t.Context(), DefaultTenant, "letters", nil)
		require.NoError(t, err)
		require.Equal(t, 1, count(t, "dead_letter", "letters"))
	})
	t.Run("a seek", func(t *testing.T) {
		create(t, "seek", 0)
		create(t, "seek-next", 0)

		seek := pg.Seek{Queue: pg.QueueName{Tenant: DefaultTenant, Name: "seek"}, Group: "g", ToEnd: true}
		_, err := b.db.SeekGroup(t.Context(), seek, 1)
		require.ErrorIs(t, err, pg.ErrNoQueue)
		require.Zero(t, count(t, "consumer_group", "seek"))
	})
}
