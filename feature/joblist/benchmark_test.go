package joblist

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/pg/schema"
)

// BenchmarkTagAmongAMillion measures a search that reads every job, and finds the oldest. The targets are 2 s for a
// request, and 20 s for all of them.
func BenchmarkTagAmongAMillion(b *testing.B) {
	const jobs = 1_000_000
	for _, layout := range []struct{ perSegment, partitions int }{{1000, 20}, {1, 20}, {1, 1000}} {
		name := fmt.Sprintf("jobs-per-segment=%d/partitions=%d", layout.perSegment, layout.partitions)
		b.Run(name, func(b *testing.B) {
			f := declared(b, nil)
			f.push(spec{name: "sought", tags: `{"customer":"ann","order":"1234"}`})
			f.fill(jobs, layout.perSegment, layout.partitions)
			f.measureSearch(b)
		})
	}
}

// BenchmarkTagOutsideTheLog measures that search in 200,000 delayed jobs, and in as many dead letters.
func BenchmarkTagOutsideTheLog(b *testing.B) {
	const jobs = 200_000
	sought, other := spec{name: "sought", tags: `{"order":"1234"}`}, spec{name: "other", tags: `{"order":"1"}`}

	b.Run("delayed", func(b *testing.B) {
		f := declared(b, nil)
		f.delay(sought, 48*time.Hour)
		f.exec(`insert into waggle.timer (tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub,
				content, size, zstd, sealed, encrypted, deliver_at, due_at)
			select tenant, queue, n, partition, n, gen_random_uuid(), producer_sub, content, size, zstd, sealed,
				encrypted, deliver_at, due_at + random() * interval '1 day'
			from waggle.timer, generate_series(1, $2::int) n where message_id = $1`, f.delay(other, time.Hour), jobs)
		f.measureSearch(b)
	})

	b.Run("dead-letters", func(b *testing.B) {
		f := declared(b, nil)
		f.must(schema.BuildIndexes(b.Context(), f.plane.URL, zap.NewNop()))
		f.push(sought, other)
		f.fail("sought", "other")
		f.exec(`insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
				transaction_id, payload, error, retry_count, pushed_at)
			select queue_id, partition_id, group_name, 1 + n, gen_random_uuid(), n, payload, error, retry_count,
				pushed_at + n * interval '1 millisecond'
			from waggle.dead_letter, generate_series(1, $1::int) n where record_offset = 1`, jobs)
		f.measureSearch(b)
	})
}

// measureSearch follows a search for the job "sought" to its end.
func (f *fixture) measureSearch(b *testing.B) {
	f.limits = defaultLimits
	var slowest time.Duration
	var requests int
	for b.Loop() {
		query := Query{Tags: []Tag{{"order", "1234"}}}
		var found []*Row
		for truncated := true; truncated; requests++ {
			began := time.Now()
			page := f.request(query)
			slowest = max(slowest, time.Since(began))
			found = append(found, page.Rows...)
			query.After, truncated = page.NextAfter, page.Truncated
		}
		require.Equal(b, "sought", namesOf(found))
	}
	b.ReportMetric(float64(requests)/float64(b.N), "requests/op")
	b.ReportMetric(slowest.Seconds(), "slowest-request-s")
}

// fill pushes one segment to each partition, and repeats those rows with interleaved times.
func (f *fixture) fill(jobs, perSegment, partitions int) {
	var items []broker.PushItem
	for i := range perSegment * partitions {
		order := strconv.Itoa(100_000 + i)
		tags := `{"customer":"bob","order":"` + order + `"}`
		item := spec{task: "task" + strconv.Itoa(i%partitions), tags: tags}.item()
		item.Payload = []byte(`{"order":` + order + `,"customer":"bob","express":false}`)
		items = append(items, item)
	}
	for _, result := range f.plane.Env.Broker.Push(f.t.Context(), f.tenant, "", items) {
		require.Equal(f.t, broker.Queued, result.Status)
	}

	f.exec(`insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select s.partition_id, s.base_offset + n * $2::int, now() + (n + random()) * interval '10 milliseconds',
		       s.count, s.size, s.format, s.ids, s.body
		from generate_series(1, $1::int - 1) n, waggle.segment s join waggle.partition p on p.id = s.partition_id
		where p.name <> 'task:resize' order by 3`, jobs/perSegment/partitions, perSegment)
	f.exec("vacuum analyze waggle.segment")

	var count int
	row := f.plane.Env.DB.Pool().QueryRow(f.t.Context(), "select sum(count) from waggle.segment")
	require.NoError(f.t, row.Scan(&count))
	require.Equal(f.t, jobs+1, count)
}
