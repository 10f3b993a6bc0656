package logread_test

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// fixture is a broker whose statements are recorded, with the queue "q".
type fixture struct {
	*broker.Broker
	t        *testing.T
	database *pgtest.Database
	tap      *wiretap.Tap
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, database: pgtest.New(t, pgtest.Finalized())}
	f.tap = wiretap.New(t, f.database.URL)
	f.Broker = featuretest.Open(t, f.tap.URL(), nil).Env.Broker
	return f
}

// push stores messages of the given size in a numbered partition.
func (f *fixture) push(partition, count, size int) {
	item := broker.PushItem{Queue: "q", Partition: strconv.Itoa(partition), Payload: bytes.Repeat([]byte("1"), size)}
	for _, result := range f.Push(f.t.Context(), broker.DefaultTenant, "",
		slices.Repeat([]broker.PushItem{item}, count)) {
		require.Equal(f.t, broker.Queued, result.Status)
	}
}

// fetch reads count partitions, and waits for a record.
func (f *fixture) fetch(first, count, maxBytes int) []broker.Fetched {
	request := broker.FetchRequest{Tenant: broker.DefaultTenant, MaxWait: time.Hour, MinBytes: 1}
	for i := range count {
		entry := broker.FetchEntry{Queue: "q", Partition: strconv.Itoa(first + i), MaxBytes: maxBytes}
		request.Entries = append(request.Entries, entry)
	}

	answers, release, err := f.Fetch(f.t.Context(), request)
	if assert.NoError(f.t, err) {
		release()
	}
	return answers
}

func TestAPushMakesOnlyTheFetchesOfItsPartitionRead(t *testing.T) {
	const waiting = 50
	f := newFixture(t)
	f.push(waiting, 1, 1)
	answers := make(chan []broker.Fetched, waiting)
	for i := range waiting {
		go func() { answers <- f.fetch(i, 1, 100) }()
	}

	await := func(count int, statement string) {
		require.Eventually(t, func() bool { return f.tap.Count(statement) >= count }, time.Minute, time.Millisecond)
	}
	await(waiting, "read_logs")
	await(f.tap.Count("log_ends")+2, "log_ends")

	f.tap.Take()
	for range 10 {
		f.push(waiting, 1, 1)
	}
	await(2, "log_ends")
	require.Less(t, f.tap.Count("read_logs"), 15, "after 10 pushes")

	f.push(0, 1, 1)
	require.Len(t, (<-answers)[0].Records, 1)
	f.Drain(0)
	for range waiting - 1 {
		require.Empty(t, (<-answers)[0].Records)
	}
}

func TestEveryEntryGetsARecordHoweverLargeTheSegmentsAre(t *testing.T) {
	const partitions = 12
	f := newFixture(t)
	for i := range partitions {
		f.push(i, 10, 100_000)
	}

	for _, answer := range f.fetch(0, partitions, 1) {
		require.Len(t, answer.Records, 1)
		require.EqualValues(t, 1, answer.Next)
	}
	require.Len(t, f.tap.Take().With("read_logs"), 2, "one statement holds 8 MiB")
}

func TestAnEntryIsBoundedInSegmentsAndRecords(t *testing.T) {
	f := newFixture(t)
	f.push(0, 1, 1)
	conn, err := pgtest.Connect(t.Context(), f.database.URL)
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), `insert into waggle.segment
		select partition_id, g, created_at, count, size, format, ids, body
		from waggle.segment, generate_series(1, 2000) g`)
	require.NoError(t, errors.Join(err, conn.Close(t.Context())))
	f.push(1, 10_001, 1)

	answers := f.fetch(0, 2, 1<<20)
	for i, want := range []int{1024, 10_000} {
		require.Equal(t, want, len(answers[i].Records))
		require.EqualValues(t, want, answers[i].Next)
	}
}

func TestAnAnswerIsBoundedInBytes(t *testing.T) {
	f := newFixture(t)
	f.push(0, 8, 1<<20)
	entry := broker.FetchEntry{Queue: "q", Partition: "0", MaxBytes: 8 << 20}
	request := broker.FetchRequest{Tenant: broker.DefaultTenant, Entries: slices.Repeat([]broker.FetchEntry{entry}, 9)}

	answers, release, err := f.Fetch(t.Context(), request)
	require.NoError(t, err)
	release()
	require.EqualValues(t, 8, answers[7].Next)
	require.Zero(t, answers[8].Next)
}
