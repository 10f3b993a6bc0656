package compaction_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/compaction"
	"waggle/feature/compaction/store"
	"waggle/internal/testkit"
)

func TestLatestSeesTheIndexAndTheTail(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1", "b=1", "a=2")
	require.Equal(t, "2", f.latest("a"), "before there is an index")

	f.settle()
	f.push("q", "a=3")
	for range 2 {
		require.Equal(t, "3", f.latest("a"))
		require.Equal(t, "2", f.latest("a", "p"))
		require.Equal(t, "1", f.latest("b"))
		require.Equal(t, "none", f.latest("b", "q"))
		require.Equal(t, "none", f.latest("b", "missing"))
		require.Equal(t, "none", f.latest("c"))
		f.settle()
	}

	value, err := f.service.Latest(t.Context(), f.tenant, queueName, []byte("b"), nil)
	require.NoError(t, err)
	require.Equal(t, "p", value.Partition)
	require.EqualValues(t, 1, value.Offset)

	f.push("p", "b=null")
	require.Equal(t, "none", f.latest("b"))
}

func TestLatestRefuses(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1")
	read := func(tenant uuid.UUID, queue string) error {
		_, err := f.service.Latest(t.Context(), tenant, queue, []byte("a"), nil)
		return err
	}

	require.ErrorIs(t, read(uuid.New(), queueName), compaction.ErrNoQueue)
	require.ErrorIs(t, read(f.tenant, "\x00"), compaction.ErrNoQueue)
	require.Equal(t, "none", f.latest("a", "\xff"))

	f.configure(map[string]any{"compaction": false})
	require.ErrorIs(t, read(f.tenant, queueName), compaction.ErrNotCompacted)
}

func TestARemovedTombstoneStillHidesOtherPartitions(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1")
	f.push("q", "a=null")
	f.age(time.Hour)
	f.settle()
	f.elapse(48 * time.Hour)
	f.elapse(48 * time.Hour)

	require.Empty(t, f.stored("q"))
	require.Equal(t, "none", f.latest("a"))
	require.Equal(t, "1", f.latest("a", "p"))
}

func TestLatestRefusesALongTail(t *testing.T) {
	for name, limits := range map[string]store.TailLimits{
		"segments":   {FewPartitions: 9, Recent: 99, Segments: 2, Bytes: 999},
		"bytes":      {FewPartitions: 9, Recent: 99, Segments: 99, Bytes: 10},
		"partitions": {FewPartitions: 2, Recent: 99, Segments: 99, Bytes: 999},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil, nil)
			f.service.SetTailLimits(limits)
			for i := range 3 {
				f.push(fmt.Sprint(i), fmt.Sprint("a=", i))
			}

			_, err := f.service.Latest(t.Context(), f.tenant, queueName, []byte("a"), nil)
			require.ErrorIs(t, err, compaction.ErrIndexing)

			f.settle()
			require.Equal(t, "2", f.latest("a"))
		})
	}
}

func TestLatestFindsTheTailAmongManyPartitions(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.service.SetTailLimits(store.TailLimits{FewPartitions: 1, Recent: 3, Segments: 99, Bytes: 999})
	f.push("p", "a=1")
	f.push("q", "b=1")
	f.age(time.Hour)
	f.settle()

	f.push("r", "a=2")
	require.Equal(t, "2", f.latest("a"), "among the recent segments")

	f.age(time.Hour)
	f.exec(`insert into waggle.compaction_partition (index_id, partition_id, head)
		select x.id, p.id, 1 from waggle.compaction_index x, waggle.partition p where p.name = 'r'`)
	require.Equal(t, "2", f.latest("a"), "in a partition that is behind")

	for range 4 {
		f.push("q", "b=2")
	}
	_, err := f.service.Latest(t.Context(), f.tenant, queueName, []byte("a"), nil)
	require.ErrorIs(t, err, compaction.ErrIndexing, "there are too many recent segments")
}

func TestALateCommitIsIndexed(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.service.SetTailLimits(store.TailLimits{FewPartitions: 1, Recent: 99, Segments: 99, Bytes: 999})
	f.push("p", "a=1")
	f.push("q", "b=1")
	f.settle()

	// An append that repeats the first one, and stays open while the job moves on.
	late := testkit.ConnectTo(t, f.plane.URL)
	testkit.RunSQL(t, late, `begin;
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select s.partition_id, 1, clock_timestamp(), s.count, s.size, s.format, s.ids, s.body
		from waggle.segment s join waggle.partition p on p.id = s.partition_id where p.name = 'p'`)
	f.push("q", "b=2")
	testkit.AwaitSQL(t, f.conn, `(select max(created_at) < now() - interval '1.5 s' from waggle.segment)`)
	f.settle()
	require.Equal(t, []string{"1:b=2"}, f.stored("q"), "others do not wait for it")

	testkit.RunSQL(t, late, `commit`)
	value, err := f.service.Latest(t.Context(), f.tenant, queueName, []byte("a"), nil)
	require.NoError(t, err)
	require.EqualValues(t, 1, value.Offset)

	f.settle()
	require.Equal(t, []string{"1:a=1"}, f.stored("p"))
}

func TestDiscoverySurvivesAClockThatWentBack(t *testing.T) {
	f := newFixture(t, nil, nil)
	f.push("p", "a=1")
	f.settle()

	f.exec(`update waggle.compaction_state set discovered_until = now() + interval '1 hour'`)
	f.push("p", "a=2")
	f.age(time.Minute)
	f.settle()
	require.Equal(t, []string{"1:a=2"}, f.stored("p"))
}
