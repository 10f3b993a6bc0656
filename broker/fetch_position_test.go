package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFetchVerifiesAPosition(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b, conn := tb.brokers[0], tb.connect()
	for i := range 8 {
		tb.push(b, "q", "p", i*5, i*5+5)
	}
	run := func(statement string) {
		_, err := conn.Exec(t.Context(), statement)
		require.NoError(t, err)
	}

	// The segment that begins at offset n was appended n+1 milliseconds after epoch.
	const epoch = 1_900_000_000_000
	run("update waggle.segment set created_at = to_timestamp(1900000000) + (base_offset + 1.5) * interval '1 ms'")
	type position struct{ offset, millis int64 }
	check := func(why string, from, want position, problem FetchProblem) {
		t.Helper()
		entry := FetchEntry{Queue: "q", Partition: "p", Offset: from.offset, Verify: true, LastMillis: from.millis}
		request := FetchRequest{Entries: []FetchEntry{entry}, MaxWait: time.Millisecond, MinBytes: 1}
		got := tb.fetch(b, request)[0]
		require.Equal(t, problem, got.Problem, why)
		require.Equal(t, want, position{got.Next, got.LastMillis}, why)
		require.True(t, problem == "" || len(got.Records) == 0, why)
	}
	end := position{40, epoch + 36}

	check("a first read", position{7, 0}, end, "")
	check("a first read at the end", position{40, 0}, end, "")
	check("inside a segment", position{7, epoch + 6}, end, "")
	check("at the end", end, end, "")
	for base := int64(5); base < 40; base += 5 {
		last := epoch + base - 4
		check("the log has grown again", position{base + 1, last + 1}, position{base, last}, LogDiverged)
		check("the log is as long as before", position{40, last}, position{base, last}, LogDiverged)
		check("the log is still shorter", position{99, last}, position{base, last}, LogDiverged)
	}
	check("nothing was appended since", position{99, epoch + 99}, end, LogDiverged)
	check("nothing tells how far back", position{99, 0}, position{99, 0}, OffsetOutOfRange)
	check("the partition was created again", position{20, epoch}, position{}, LogDiverged)
	check("the new clock is behind", position{20, epoch + 99}, position{}, LogDiverged)

	run("update waggle.segment set body = null where base_offset in (10, 15)")
	check("only removed records are newer", position{20, epoch + 6}, end, "")
	check("a record follows removed ones", position{23, epoch + 6}, position{20, epoch + 16}, LogDiverged)

	run("insert into waggle.log_start select id, 22 from waggle.partition")
	check("retention has passed the position", position{7, epoch + 6}, position{7, epoch + 6}, OffsetOutOfRange)
	check("the start lies inside a segment", position{30, epoch + 6}, position{22, 0}, LogDiverged)
}
