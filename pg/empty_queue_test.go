package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAPurgeRemovesMessagesFromTheFuture(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	b.segmentIn(b.partition, 0, hour)
	b.segmentIn(b.partition, 10, -8*hour)
	b.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select partition_id, base_offset + 10 * n, created_at, count, size, format, ids, body
		from waggle.segment, generate_series(1, 298) n where base_offset = 10`)

	removed, err := b.db.EmptyQueue(b.ctx, b.queue, hour)
	require.NoError(t, err)
	require.EqualValues(t, 3000, removed)
}

func TestAPurgeOfMessagesFromTheFutureEndsWhilePushesGoOn(t *testing.T) {
	t.Parallel()
	b := newLog(t, `{}`)
	b.segmentIn(b.partition, 0, -8*hour)
	b.exec(`create function waggle.push_again() returns trigger language plpgsql as $$ begin
			insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
			select old.partition_id, old.base_offset + 10, old.created_at, 10, old.size, old.format, old.ids, old.body
			where old.base_offset < 100;
			return null;
		end $$`)
	b.exec("create trigger again after update on waggle.segment for each row execute function waggle.push_again()")

	removed, err := b.db.EmptyQueue(b.ctx, b.queue, hour)
	require.NoError(t, err)
	require.EqualValues(t, 10, removed)
}
