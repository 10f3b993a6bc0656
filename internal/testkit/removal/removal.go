// Package removal puts a partition into the states that compaction leaves, for the tests of code that reads logs.
// Unlike the compaction job, it lets a test choose the offsets, and needs neither keys nor a leader. It does not
// support encrypted queues, and brokers that have cached a segment do not notice the change.
package removal

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/pg/pgtest"
)

// Log is one partition.
type Log struct {
	t         testing.TB
	conn      *pgx.Conn
	partition int64
}

// Open finds a partition, and marks its queue as one that has been compacted.
func Open(t testing.TB, url, queue, partition string) *Log {
	t.Helper()
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })

	l := &Log{t: t, conn: conn}
	err = conn.QueryRow(t.Context(), `
		update waggle.queue q set options = q.options || '{"everCompacted": true}', version = q.version + 1
		from waggle.partition p where p.queue_id = q.id and q.name = $1 and p.name = $2
		returning p.id`, queue, partition).Scan(&l.partition)
	require.NoError(t, err)
	return l
}

type row struct {
	Base   int64
	Count  int
	Format int16
	Body   []byte
}

// Remove removes the records at the chosen offsets. A row without survivors loses its body and keeps its ID hashes.
func (l *Log) Remove(chosen func(offset int64) bool) {
	l.t.Helper()
	result, err := l.conn.Query(l.t.Context(), `
		select base_offset, count, format, body from waggle.segment where partition_id = $1 and body is not null`,
		l.partition)
	require.NoError(l.t, err)
	rows, err := pgx.CollectRows(result, pgx.RowToStructByPos[row])
	require.NoError(l.t, err)

	for _, r := range rows {
		body, size := l.rewrite(r, chosen)
		l.exec(`
			update waggle.segment set body = $3, size = $4, format = $5
			where partition_id = $1 and base_offset = $2`, r.Base, body, size, segment.WithMetadata)
	}
}

// rewrite returns the row's new body, which is nil without survivors, and the size of its records.
func (l *Log) rewrite(r row, chosen func(offset int64) bool) (body []byte, size int) {
	records, err := segment.Decode(r.Format, r.Count, r.Body)
	require.NoError(l.t, err)

	var builder segment.Builder
	survivors := 0
	for i := range r.Count {
		record := records.Record(i)
		if record.Removed || chosen(r.Base+int64(i)) {
			record = segment.Record{Removed: true}
		} else {
			survivors++
		}
		builder.AppendEncoded(segment.AppendRecord(nil, &record), segment.Hash{})
	}

	if survivors == 0 {
		return nil, 0
	}
	return new(segment.Packer).Body(&builder, segment.WithMetadata), builder.Size()
}

// AppendRun appends a row for so many removed records, without ID hashes, as compaction leaves it after the
// deduplication window. The count may be far larger than that of an appended segment.
func (l *Log) AppendRun(count int) {
	l.t.Helper()
	l.exec(`
		insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids)
		select partition_id, base_offset + count, clock_timestamp(), $2, 0, $3, ''
		from waggle.segment where partition_id = $1 order by base_offset desc limit 1`, count, segment.WithMetadata)
}

// Merge replaces the rows that cover the offsets from up to but excluding to with one run without ID hashes.
func (l *Log) Merge(from, to int64) {
	l.t.Helper()
	l.exec(`
		with later as (
			delete from waggle.segment where partition_id = $1 and base_offset > $2 and base_offset < $3
		)
		update waggle.segment set count = $3 - $2, size = 0, ids = '', body = null
		where partition_id = $1 and base_offset = $2`, from, to)
}

// exec runs a statement that changes one row, and whose first parameter is the partition.
func (l *Log) exec(statement string, args ...any) {
	l.t.Helper()
	tag, err := l.conn.Exec(l.t.Context(), statement, append([]any{l.partition}, args...)...)
	require.NoError(l.t, err)
	require.EqualValues(l.t, 1, tag.RowsAffected())
}
