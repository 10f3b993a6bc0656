package admin

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/admin/store"
)

func TestAKeyBlocksOnlyLaterMessagesOfItsPartition(t *testing.T) {
	t.Parallel()
	row := func(partition, first, members int64, keys ...uint64) store.ViewedRow {
		r := store.ViewedRow{Partition: partition, First: first, Members: members}
		for _, key := range keys {
			r.Hashes = append(binary.BigEndian.AppendUint64(r.Hashes, key), make([]byte, 8)...)
		}
		return r
	}
	leased := row(1, 10, 0b11, 7, 7)
	leased.Leased, leased.Due = true, new(past.Add(time.Second))
	rows := []store.ViewedRow{row(1, 10, 0b100, 8), leased, row(1, 12, -1<<63, 7), row(2, 0, 0b111, 7, 0, 0)}

	var offsets []int64
	var states []OpenState
	scan := &openScan{group: &store.ViewedGroup{Delivery: "key", Now: past}, visit: func(entry *openEntry) {
		offsets, states = append(offsets, entry.offset), append(states, entry.state)
	}}
	for _, r := range rows {
		scan.add(r)
	}
	scan.finish()
	require.Equal(t, []int64{10, 11, 12, 75, 0, 1, 2}, offsets)
	want := []OpenState{OpenLeased, OpenLeased, OpenReady, OpenBehindKey, OpenReady, OpenReady, OpenReady}
	require.Equal(t, want, states)
}

func TestAScanOfManyKeysIsBoundedAndFindsTheBusiest(t *testing.T) {
	t.Parallel()
	const rows, hotKey = maxTrackedKeys/60 + 1, 1
	var tally openTally
	scan := &openScan{group: &store.ViewedGroup{Delivery: "key"}, visit: tally.add}

	for n := range int64(rows) {
		row := store.ViewedRow{Partition: 1, First: n * 64, Members: -1, Hashes: make([]byte, 64*memberHashBytes)}
		for i := range int64(64) {
			binary.BigEndian.PutUint64(row.Hashes[i*memberHashBytes:], uint64(row.First+i+1))
		}
		binary.BigEndian.PutUint64(row.Hashes, hotKey)

		scan.add(row)
		require.LessOrEqual(t, len(scan.heads), maxTrackedKeys)
		require.Len(t, scan.pending, 64)
	}
	scan.finish()

	require.EqualValues(t, rows*64, tally.stored)
	require.EqualValues(t, rows-1, tally.busiest.behind)
}

func TestAfterContinuesBehindItsPosition(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		last := store.OffsetPlace{Partition: random.Int64(), Offset: random.Int64N(1 << 32)}
		next, err := parseAfter(formatAfter(last))
		require.NoError(t, err)
		require.Equal(t, store.OffsetPlace{Partition: last.Partition, Offset: last.Offset + 1}, next)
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
			require.Equal(t, after, formatAfter(store.OffsetPlace{Partition: next.Partition, Offset: next.Offset - 1}))
		}
	})
}
