package admin

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestAKeyBlocksOnlyLaterMessagesOfItsPartition(t *testing.T) {
	t.Parallel()
	row := func(partition, first, members int64, keys ...uint64) pg.ViewedRow {
		r := pg.ViewedRow{Partition: partition, First: first, Members: members}
		for _, key := range keys {
			r.Hashes = append(binary.BigEndian.AppendUint64(r.Hashes, key), make([]byte, 8)...)
		}
		return r
	}
	leased := row(1, 10, 0b11, 7, 7)
	leased.Leased, leased.Due = true, new(past.Add(time.Second))
	rows := []pg.ViewedRow{row(2, 0, 0b111, 7, 0, 0), row(1, 12, -1<<63|1, 8, 7), leased}

	var offsets []int64
	var states []OpenState
	for _, entry := range classify(rows, &pg.ViewedGroup{Delivery: "key", Now: past}) {
		offsets, states = append(offsets, entry.offset), append(states, entry.state)
	}
	require.Equal(t, []int64{10, 11, 12, 75, 0, 1, 2}, offsets)
	want := []OpenState{OpenLeased, OpenLeased, OpenReady, OpenBehindKey, OpenReady, OpenReady, OpenReady}
	require.Equal(t, want, states)
}

func TestAfterContinuesBehindItsPosition(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		last := pg.OffsetPlace{Partition: random.Int64(), Offset: random.Int64N(1 << 32)}
		next, err := parseAfter(formatAfter(last))
		require.NoError(t, err)
		require.Equal(t, pg.OffsetPlace{Partition: last.Partition, Offset: last.Offset + 1}, next)
	}

	for _, bad := range []string{"x", "1", "1.2x", "-1.2", "1.-2", "1.9223372036854775807", " 1.2"} {
		_, err := parseAfter(bad)
		require.ErrorIs(t, err, ErrBadAfter, bad)
	}
}

func FuzzParseAfter(f *testing.F) {
	f.Add("12.34")
	f.Fuzz(func(t *testing.T, after string) {
		next, err := parseAfter(after)
		if err == nil && after != "" {
			require.Positive(t, next.Offset)
			require.Equal(t, after, formatAfter(pg.OffsetPlace{Partition: next.Partition, Offset: next.Offset - 1}))
		}
	})
}
