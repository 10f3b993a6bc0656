package compaction_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// holdTombstones returns a topic whose partitions 0 and 1 end with expired tombstones.
func holdTombstones(t *testing.T) *fixture {
	f := newFixture(t, nil, map[string]any{"tombstoneSeconds": 600})
	f.exec(`update waggle.queue set options = options || '{"kafka": true}', version = version + 1`)
	f.push("0", "a=1", "b=1", "c=1")
	f.push("0", "b=null", "c=null")
	f.push("1", "d=null")
	f.settle()
	f.age(time.Hour)
	f.elapse(time.Hour)

	require.Equal(t, []string{"0:a=1", "4:c=null"}, f.stored("0"))
	require.Equal(t, []string{"0:d=null"}, f.stored("1"))
	require.Equal(t, "none", f.latest("c"))
	return f
}

func TestAHeldTombstoneCausesNoWork(t *testing.T) {
	f := holdTombstones(t)
	const versions = `select xmin::text from waggle.compaction_key where not expired order by hash`
	before := f.texts(versions)
	f.elapse(1000 * time.Hour)
	require.Equal(t, before, f.texts(versions))
	require.Zero(t, f.number(`select count(*) from waggle.compaction_removal`))
}

func TestAHeldTombstoneGoesAfterTheNextRecord(t *testing.T) {
	for next, stored := range map[string]string{"e=1": "5:e=1", "c=2": "5:c=2", "7": "5:=7", "e=null": "5:e=null"} {
		t.Run(next, func(t *testing.T) {
			f := holdTombstones(t)
			f.exec(`update waggle.compaction_index set sweep_at = now() + interval '1 day'`)
			f.push("0", next)
			f.settle()
			require.Equal(t, []string{"0:a=1", stored}, f.stored("0"))

			f.elapse(time.Hour)
			require.Equal(t, []string{"0:a=1", stored}, f.stored("0"))
			require.Equal(t, []string{"0:d=null"}, f.stored("1"))
		})
	}
}

func TestAHeldTombstoneGoesAfterAnEarlierBuildHasIndexedPastIt(t *testing.T) {
	f := holdTombstones(t)
	f.push("0", "7")
	f.exec(`update waggle.compaction_partition set indexed = 6, head = 6 where indexed = 5`)
	f.elapse(time.Hour)
	f.settle()
	require.Equal(t, []string{"0:a=1", "5:=7"}, f.stored("0"))
}

func TestAHeldTombstoneGoesWithTheKafkaMark(t *testing.T) {
	f := holdTombstones(t)
	f.exec(`update waggle.queue set options = options - 'kafka', version = version + 1`)
	f.elapse(time.Hour)
	f.settle()
	require.Empty(t, f.stored("1"))
}
