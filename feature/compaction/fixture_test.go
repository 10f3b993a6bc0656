package compaction_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/feature/compaction"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

const queueName = "prices"

// fixture is one broker with one queue, and a job that runs only when the test says so.
type fixture struct {
	t       *testing.T
	plane   *featuretest.Plane
	conn    *pgx.Conn
	tenant  uuid.UUID
	service *compaction.Service
	fenced  *pg.Fenced
	job     *compaction.Job
	resign  func()
}

// newFixture compacts without a delay, unless the options say otherwise.
func newFixture(t *testing.T, keys *seal.Keyring, options map[string]any) *fixture {
	t.Parallel()
	f := openFixture(t, pgtest.New(t, pgtest.Finalized()).URL, keys)
	f.lead()

	merged := map[string]any{"compaction": true, "compactionDelaySeconds": 0}
	maps.Copy(merged, options)
	f.configure(merged)
	return f
}

func openFixture(t *testing.T, url string, keys *seal.Keyring) *fixture {
	plane := featuretest.Open(t, url, keys)
	return &fixture{
		t:       t,
		plane:   plane,
		conn:    testkit.ConnectTo(t, url),
		tenant:  broker.DefaultTenant,
		service: compaction.New(plane.Env),
	}
}

// peer returns another broker on the same database. Its caches are empty.
func (f *fixture) peer(keys *seal.Keyring) *fixture { return openFixture(f.t, f.plane.URL, keys) }

// lead begins a leadership term.
func (f *fixture) lead() {
	testkit.Eventually(f.t, "the leader's lock is free", func() bool {
		return f.number(`select count(*) from pg_locks l join pg_database d on d.oid = l.database
			where l.locktype = 'advisory' and d.datname = current_database()`) == 0
	})
	f.fenced, f.resign = f.plane.Lead(f.t)
	f.job = f.service.UnpacedJob(f.fenced)
}

func (f *fixture) configure(options map[string]any) {
	f.t.Helper()
	request := broker.ConfigureRequest{Tenant: f.tenant, Queue: queueName, Options: options}
	_, err := f.plane.Env.Broker.Configure(f.t.Context(), request)
	require.NoError(f.t, err)
}

// item turns "key=payload", or a payload alone, into a message.
func item(partition, text string) broker.PushItem {
	key, payload, hasKey := strings.Cut(text, "=")
	if !hasKey {
		return broker.PushItem{Queue: queueName, Partition: partition, Payload: []byte(text)}
	}

	metadata := segment.Metadata(nil).WithKey([]byte(key))
	return broker.PushItem{Queue: queueName, Partition: partition, Payload: []byte(payload), Metadata: metadata}
}

// push appends one segment.
func (f *fixture) push(partition string, texts ...string) {
	f.t.Helper()
	items := make([]broker.PushItem, len(texts))
	for i, text := range texts {
		items[i] = item(partition, text)
	}
	for _, result := range f.plane.Env.Broker.Push(f.t.Context(), f.tenant, "", items) {
		require.EqualValues(f.t, "queued", result.Status, result.Cause)
	}
}

// pushWithID appends one message with a transaction ID to the partition p, and returns its status.
func (f *fixture) pushWithID(id, text string) string {
	message := item("p", text)
	message.TransactionID, message.HasTransactionID = id, true
	return string(f.plane.Env.Broker.Push(f.t.Context(), f.tenant, "", []broker.PushItem{message})[0].Status)
}

// timedOut reports whether a step ran out of time, which a busy machine can cause.
func timedOut(err error) bool {
	if err == nil {
		return false
	}
	const statementTimeout, idleTimeout = "SQLSTATE 57014", "SQLSTATE 25P03"
	ended := strings.Contains(err.Error(), statementTimeout) || strings.Contains(err.Error(), idleTimeout)
	return ended || errors.Is(err, context.DeadlineExceeded)
}

// settle runs the job until nothing is due.
func (f *fixture) settle() {
	f.t.Helper()
	testkit.Eventually(f.t, "the job has nothing to do", func() bool {
		changed, err := f.job.Round(f.t.Context())
		if !timedOut(err) {
			require.NoError(f.t, err)
		}
		return changed == 0 && err == nil
	})
}

// elapse lets time pass for the job's own clocks, and settles.
func (f *fixture) elapse(d time.Duration) {
	f.t.Helper()
	f.exec(`update waggle.compaction_key set cleared_at = cleared_at - $1::interval where cleared_at < '9000-01-01'`, d)
	f.exec(`update waggle.compaction_empty set due_at = due_at - $1::interval`, d)
	f.exec(`update waggle.compaction_index set sweep_at = sweep_at - $1::interval`, d)
	f.settle()
}

// age makes all stored messages older.
func (f *fixture) age(d time.Duration) {
	f.exec(`update waggle.segment set created_at = created_at - $1::interval`, d)
	f.exec(`update waggle.compaction_key set created_at = created_at - $1::interval`, d)
	f.exec(`update waggle.compaction_removal set since = since - $1::interval`, d)
}

func (f *fixture) exec(statement string, args ...any) {
	f.t.Helper()
	testkit.RunSQL(f.t, f.conn, statement, args...)
}

func (f *fixture) number(query string) int64 {
	f.t.Helper()
	var n int64
	require.NoError(f.t, f.conn.QueryRow(f.t.Context(), query).Scan(&n))
	return n
}

func (f *fixture) texts(query string) []string {
	f.t.Helper()
	rows, err := f.conn.Query(f.t.Context(), query)
	require.NoError(f.t, err)
	texts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(f.t, err)
	return texts
}

// stored returns the surviving records of a partition as "offset:key=payload". It checks that its rows are contiguous.
func (f *fixture) stored(partition string) []string {
	f.t.Helper()
	rows, err := f.conn.Query(f.t.Context(), `
		select p.queue_id, p.id, s.base_offset, s.count, s.format, octet_length(s.ids), s.body
		from waggle.segment s join waggle.partition p on p.id = s.partition_id
		where p.name = $1 order by s.base_offset`, partition)
	require.NoError(f.t, err)

	var survivors []string
	var queue, id, base int64
	var count, hashes int
	var format int16
	var body []byte
	next := int64(-1)
	_, err = pgx.ForEachRow(rows, []any{&queue, &id, &base, &count, &format, &hashes, &body}, func() error {
		require.True(f.t, next < 0 || next == base, "a row ends at %d, and the next begins at %d", next, base)
		next = base + int64(count)
		if body == nil {
			return nil
		}

		require.Equal(f.t, count*segment.HashSize, hashes)
		records, err := segment.Open(format, count, body, f.plane.Env.Keys.Segment(queue, id))
		for i := range records.Len() {
			if record := records.Record(i); !record.Removed {
				key, _ := record.Metadata.Key()
				survivors = append(survivors, fmt.Sprintf("%d:%s=%s", base+int64(i), key, record.Payload))
			}
		}
		return err
	})
	require.NoError(f.t, err)
	return survivors
}

// rows describes all segment rows as "base+count", followed by what they have.
func (f *fixture) rows() []string {
	return f.texts(`
		select concat_ws(' ', base_offset || '+' || count, case when ids <> '' then 'ids' end,
			case when body is not null then 'body' end)
		from waggle.segment order by partition_id, base_offset`)
}

// latest returns a key's payload, or "none". It reads all partitions unless one is given.
func (f *fixture) latest(key string, partition ...string) string {
	f.t.Helper()
	var only *string
	if len(partition) > 0 {
		only = &partition[0]
	}

	value, err := f.service.Latest(f.t.Context(), f.tenant, queueName, []byte(key), only)
	if errors.Is(err, compaction.ErrNoKey) {
		return "none"
	}
	require.NoError(f.t, err)
	return string(value.Payload)
}

// keyring has keys that are derived from their names. The first is current.
func keyring(t *testing.T, names ...string) *seal.Keyring {
	var text strings.Builder
	for _, name := range names {
		fmt.Fprintf(&text, "%s %064x\n", name, name)
	}
	keys, err := seal.ParseKeys(text.String())
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	return ring
}
