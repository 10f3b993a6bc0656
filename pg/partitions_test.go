package pg_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg"
)

func (b *flushBundle) register(name string, start pg.Start) {
	_, err := b.db.RegisterGroup(b.t.Context(), b.queue.ID, name, start)
	require.NoError(b.t, err)
}

// partitionWithoutCursors makes a partition as release 0.6.0 does.
func (b *flushBundle) partitionWithoutCursors(name string) int64 {
	id := b.partition(name)
	testkit.RunSQL(b.t, b.connect(), "delete from waggle.cursor where partition_id = $1", id)
	return id
}

func (b *flushBundle) groupsWithCursors() []string {
	const query = `select g.name from waggle.cursor c join waggle.consumer_group g on g.id = c.group_id
		where c.committed = -1 order by g.name`
	names, err := pg.Read(b.t.Context(), b.db, pgx.RowTo[string], query)
	require.NoError(b.t, err)
	return names
}

func TestANewPartitionHasCursorsForTheGroupsThatReadAllOfIt(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	b.register("all", pg.Start{Mode: pg.StartAll})
	b.register("new", pg.Start{Mode: pg.StartNew})
	b.register("later", pg.Start{Mode: pg.StartFrom, At: time.Now().Add(time.Hour)})
	b.register("being deleted", pg.Start{Mode: pg.StartAll})
	_, err := b.db.PinGroup(t.Context(), b.queue.ID, "pinned")
	require.NoError(t, err)
	testkit.RunSQL(t, b.connect(), "begin; delete from waggle.consumer_group where name = 'being deleted'")

	b.partition("p")
	require.Equal(t, []string{"all", "new"}, b.groupsWithCursors())
}

func TestTheCursorsOfANewPartitionAreBounded(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	for i := range 20 {
		b.register(fmt.Sprint(i), pg.Start{Mode: pg.StartAll})
	}
	b.partition("p")
	require.Len(t, b.groupsWithCursors(), 16)
}

func TestAPartitionThatExistsIsFoundWhileItsQueueIsLocked(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	names := []pg.PartitionName{{Queue: b.queue.ID, Name: "p"}}
	made, err := b.db.EnsurePartitions(t.Context(), names)
	require.NoError(t, err)
	require.True(t, made[0].Made)
	b.flush(pg.Flush{Appends: []pg.Append{b.append(made[0].ID, -1, 1, 2)}})

	testkit.RunSQL(t, b.connect(), "begin; select from waggle.queue for update")
	found, err := b.db.EnsurePartitions(t.Context(), names)
	require.NoError(t, err)
	require.False(t, found[0].Made)
	require.EqualValues(t, 2, found[0].Extent.End)
}

func TestNoPartitionIsMadeAtTheBound(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	last := b.partition("p")
	names := []pg.PartitionName{{Queue: b.queue.ID, Name: "p"}, {Queue: b.queue.ID, Name: "new"}}

	found, err := b.db.EnsurePartitionsBelow(t.Context(), names, last)
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, last, found[0].ID)

	found, err = b.db.EnsurePartitionsBelow(t.Context(), names, last+1)
	require.NoError(t, err)
	require.Len(t, found, 2)
}

func TestNoPartitionIsMadeInAQueueThatIsBeingDeleted(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	deleting := b.connect()
	testkit.RunSQL(t, deleting, "begin; delete from waggle.queue")

	found := make(chan []pg.Partition, 1)
	go func() {
		rows, _ := b.db.EnsurePartitions(t.Context(), []pg.PartitionName{{Queue: b.queue.ID, Name: "p"}})
		found <- rows
	}()
	testkit.AwaitSQL(t, b.connect(), `exists (select from pg_stat_activity
		where datname = current_database() and wait_event_type = 'Lock')`)
	testkit.RunSQL(t, deleting, "commit")
	require.Empty(t, <-found)
}

func TestAWriteThatIgnoresAnErrorDoesNotSucceed(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	err := b.db.Write(t.Context(), func(tx pg.Tx) error {
		_, _ = tx.Exec(t.Context(), "select 1 / 0")
		return nil
	})
	require.ErrorIs(t, err, pgx.ErrTxCommitRollback)
}
