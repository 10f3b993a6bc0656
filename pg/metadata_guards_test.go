package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestHoldsMessagesWaitsForConcurrentWrites(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	conn := b.connect()

	// Each writer takes the row lock of the broker's statement, and commits a message once the check waits for it.
	for _, c := range []struct{ name, partition, lock string }{
		{"an append", "0", "select from waggle.partition where queue_id = $1 for no key update"},
		{"a new partition", "1", "select from waggle.queue where id = $1 for key share"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b.partition("0")
			tx, err := conn.Begin(t.Context())
			require.NoError(t, err)
			defer func() { _ = tx.Rollback(t.Context()) }()

			_, err = tx.Exec(t.Context(), c.lock, b.queue.ID)
			require.NoError(t, err)

			var holds bool
			check := func(tx pg.ConfigureTx, stored pg.Queue, _ bool) (pg.Queue, error) {
				var err error
				holds, err = tx.HoldsMessages(t.Context(), []string{c.partition})
				return stored, err
			}
			done := make(chan error, 1)
			go func() {
				name := pg.QueueName{Tenant: b.queue.Tenant, Name: b.queue.Name}
				_, err := b.db.ConfigureWith(t.Context(), pg.NewQueue{QueueName: name}, check)
				done <- err
			}()
			pgtest.AwaitBlocked(t, b.url, conn.PgConn().PID())

			const create = "insert into waggle.partition (queue_id, name) values ($1, $2) on conflict do nothing"
			_, err = tx.Exec(t.Context(), create, b.queue.ID, c.partition)
			require.NoError(t, err)
			const write = `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids, body)
				select id, 0, now(), 1, 1, '', 'x' from waggle.partition where name = $1`
			_, err = tx.Exec(t.Context(), write, c.partition)
			require.NoError(t, err)
			require.NoError(t, tx.Commit(t.Context()))

			require.NoError(t, <-done)
			require.True(t, holds)
		})
	}
}
