package timesearch_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/kafka/timesearch"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/removal"
	"waggle/pg"
)

const (
	// untimed stands for a record without a timestamp.
	untimed = -1
	// appendTime is that of every segment, once the fixture has aged them.
	appendTime = 500
	// nothing is the offset of a search without a result.
	nothing = -1
)

var partition = broker.TopicPartition{Topic: "t"}

// fixture is one partition, of a tenant other than the default.
type fixture struct {
	*testing.T
	*featuretest.Plane
	tenant  uuid.UUID
	payload string
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	return &fixture{T: t, Plane: featuretest.New(t), tenant: uuid.New(), payload: "1"}
}

// push appends one segment.
func (f *fixture) push(timestamps ...int64) {
	items := make([]broker.PushItem, len(timestamps))
	for i, timestamp := range timestamps {
		items[i] = broker.PushItem{Queue: "t", Partition: "0", Payload: []byte(f.payload)}
		if timestamp != untimed {
			items[i].Metadata = segment.Metadata{}.WithTimestamp(timestamp)
		}
	}
	for _, result := range f.Env.Broker.Push(f.Context(), f.tenant, "", items) {
		require.EqualValues(f, "queued", result.Status)
	}
}

// repeat appends segments of one record each.
func (f *fixture) repeat(timestamp int64, segments int) {
	f.push(timestamp)
	f.exec(`insert into waggle.segment
			(partition_id, base_offset, created_at, count, size, format, ids, body, max_timestamp)
		select partition_id, base_offset + n, created_at, count, size, format, ids, body, max_timestamp
		from (select * from waggle.segment order by base_offset desc limit 1) s, generate_series(1, $1::int - 1) n`,
		segments)
}

func (f *fixture) exec(statement string, args ...any) {
	f.Helper()
	_, err := f.Env.DB.Pool().Exec(f.Context(), statement, args...)
	require.NoError(f, err)
}

func (f *fixture) blocks() []int64 {
	maxima, err := pg.ReadValue[[]int64](f.Context(), f.Env.DB,
		"select array_agg(max_timestamp order by next_offset) from waggle.timestamp_block")
	require.NoError(f, err)
	return maxima
}

func (f *fixture) deleteBelow(offset int64) {
	_, err := f.Env.Broker.DeleteRecords(f.Context(), f.tenant, partition, offset)
	require.NoError(f, err)
}

// expect requires an offset for each timestamp.
func (f *fixture) expect(offsets map[int64]int) {
	f.Helper()
	var queries []timesearch.Query
	for timestamp := range offsets {
		queries = append(queries, timesearch.Query{TopicPartition: partition, Timestamp: timestamp})
	}
	results, err := timesearch.Find(f.Context(), f.Env, f.tenant, queries)
	require.NoError(f, err)

	found := map[int64]int{}
	for i, result := range results {
		require.NoError(f, result.Err)
		found[queries[i].Timestamp] = nothing
		if result.Record != nil {
			found[queries[i].Timestamp] = int(result.Record.Offset)
		}
	}
	require.Equal(f, offsets, found)
}

func TestSearchesAgreeWithAScan(t *testing.T) {
	f := newFixture(t)
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	var shown []int64
	for n := range int64(30) {
		timestamps := make([]int64, 1+random.IntN(4))
		for i := range timestamps {
			timestamps[i] = 20 * (n + random.Int64N(10))
			shown = append(shown, timestamps[i])
			if n > 10 && random.IntN(6) == 0 {
				timestamps[i], shown[len(shown)-1] = untimed, appendTime
			}
		}
		f.push(timestamps...)
	}
	f.exec("update waggle.segment set created_at = to_timestamp(0.5009)")
	f.exec("update waggle.segment set max_timestamp = null where base_offset % 3 = 0")

	compare := func() {
		f.Plane = featuretest.Open(t, f.URL, nil) // with an empty cache
		want := map[int64]int{timesearch.Highest: slices.Index(shown, slices.Max(shown))}
		for since := int64(0); since <= 800; since += 20 {
			want[since] = slices.IndexFunc(shown, func(timestamp int64) bool { return timestamp >= since })
		}
		f.expect(want)
	}
	compare()

	highest := slices.Max(shown)
	for offset, timestamp := range shown {
		if offset < 5 || timestamp == highest || random.IntN(3) == 0 {
			shown[offset] = -1
		}
	}
	removal.Open(t, f.URL, "t", "0").Remove(func(offset int64) bool { return offset >= 5 && shown[offset] < 0 })
	f.deleteBelow(5)
	compare()

	f.tenant = broker.DefaultTenant
	f.expect(map[int64]int{0: nothing, timesearch.Highest: nothing})
}

func TestASegmentCanMixBothKindsOfTime(t *testing.T) {
	f := newFixture(t)
	f.push(10, untimed)
	f.push(untimed, 900)
	f.exec("update waggle.segment set created_at = to_timestamp(0.5)")
	f.expect(map[int64]int{10: 0, 11: 1, appendTime: 1, appendTime + 1: 3, 901: nothing, timesearch.Highest: 3})
}

func TestBlocksAreStoredUsedAndCleaned(t *testing.T) {
	f := newFixture(t)
	f.push(9000) // a wrong clock
	f.repeat(100, 1500)
	f.repeat(200, 1500)
	f.repeat(300, 100)
	f.push(400)
	f.exec("update waggle.segment set max_timestamp = null where base_offset < 2000")

	f.expect(map[int64]int{150: 0, 9001: nothing, timesearch.Highest: 0})
	require.Equal(t, []int64{9000, 200, 300}, f.blocks())
	f.deleteBelow(1)
	f.expect(map[int64]int{0: 1, 150: 1501, 300: 3001, 301: 3101, 401: nothing, timesearch.Highest: 3101})

	// A search that read the second block, or the first segments of the third, would now fail.
	f.exec("update waggle.segment set body = 'corrupt' where base_offset between 1100 and 3000")
	f.Plane = featuretest.Open(t, f.URL, nil)
	f.expect(map[int64]int{300: 3001, timesearch.Highest: 3101})

	fenced, _ := f.Lead(t)
	cleaned := func() []int64 {
		_, _, err := fenced.CleanTimestampBlocks(t.Context())
		require.NoError(t, err)
		return f.blocks()
	}
	f.deleteBelow(2047)
	require.Equal(t, []int64{200, 300}, cleaned())
	f.exec("delete from waggle.partition")
	require.Empty(t, cleaned())
}

func TestABlockThatCannotBeStoredLeavesNoHole(t *testing.T) {
	f := newFixture(t)
	f.repeat(100, 2100)
	f.exec("alter table waggle.timestamp_block add check (first_offset > 0)")

	f.expect(map[int64]int{101: nothing})
	f.expect(map[int64]int{100: 0})
}

func TestBlocksOfOlderSegmentsAreBoundedInBytes(t *testing.T) {
	f := newFixture(t)
	f.payload = `"` + strings.Repeat("x", 1<<20) + `"`
	f.repeat(100, 17)
	f.push(200)
	f.exec("update waggle.segment set max_timestamp = null")

	f.expect(map[int64]int{101: 17})
	require.Equal(t, []int64{100}, f.blocks())
}
