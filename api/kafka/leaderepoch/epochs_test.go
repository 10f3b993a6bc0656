package leaderepoch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/leaderepoch"
	"waggle/broker"
	"waggle/broker/segment"
)

const none = leaderepoch.None

// epochs has no number 4.
var epochs = leaderepoch.Epochs{{Number: 3, Start: at(30)}, {Number: 5, Start: at(50)}, {Number: 6, Start: at(60)}}

func at(second int64) time.Time { return time.Unix(second, 0) }

// run returns a segment of one record.
func run(offset, appended int64) broker.LogRun {
	var builder segment.Builder
	builder.AppendEncoded(segment.AppendRecord(nil, &segment.Record{Payload: []byte("1")}), segment.Hash{})
	return broker.LogRun{Segment: builder.Segment(), Base: offset, CreatedAt: at(appended)}
}

func TestOnlyTheCurrentEpochOrNonePassesTheCheck(t *testing.T) {
	for named, code := range map[int32]int16{
		none: 0, 0: 0, 6: 0, 5: kerr.FencedLeaderEpoch.Code, 7: kerr.UnknownLeaderEpoch.Code,
	} {
		require.Equal(t, code, epochs.Check(named), "epoch %d", named)
	}
}

func TestARecordBelongsToTheLastEpochThatHadStarted(t *testing.T) {
	for appended, epoch := range map[int64]int32{10: 3, 30: 3, 49: 3, 50: 5, 59: 5, 60: 6, 99: 6} {
		require.Equal(t, epoch, epochs.At(at(appended)), "second %d", appended)
	}
}

func TestAnEpochEndsWhereTheNextKnownOneStarts(t *testing.T) {
	for _, want := range []struct {
		asked, known int32
		end          time.Time
		isPast       bool
	}{
		{asked: none, known: none},
		{asked: 1, known: 1, end: at(30)},
		{asked: 3, known: 3, end: at(50), isPast: true},
		{asked: 4, known: 3, end: at(50), isPast: true},
		{asked: 5, known: 5, end: at(60), isPast: true},
		{asked: 6, known: 6},
		{asked: 7, known: none},
	} {
		known, end := epochs.End(want.asked)
		require.Equal(t, want.known, known, "epoch %d", want.asked)
		require.Equal(t, want.end, end, "epoch %d", want.asked)
		require.Equal(t, want.isPast, epochs.Ended(want.asked), "epoch %d", want.asked)
	}
}

func TestABrokerWithoutEpochsResetsNoConsumer(t *testing.T) {
	var empty leaderepoch.Epochs
	require.Equal(t, none, empty.Current())
	require.Equal(t, none, empty.At(at(50)))
	require.Zero(t, empty.Check(5))
	require.False(t, empty.Ended(5))

	known, end := empty.End(5)
	require.EqualValues(t, 5, known)
	require.Zero(t, end)
}

func TestAFetchEndsWithTheLastRecordOfItsFirstEpoch(t *testing.T) {
	// Offsets 2 and 3 have been removed.
	log := broker.TopicLog{Runs: []broker.LogRun{run(0, 31), run(1, 49), run(4, 50)}, Next: 5, High: 5}

	require.EqualValues(t, 3, epochs.Cut(&log))
	require.Len(t, log.Runs, 2)
	require.EqualValues(t, 2, log.Next)
}

func TestAFetchOfTheCurrentEpochPassesRemovedRecords(t *testing.T) {
	log := broker.TopicLog{Runs: []broker.LogRun{run(0, 60)}, Next: 4, High: 9}

	require.EqualValues(t, 6, epochs.Cut(&log))
	require.EqualValues(t, 4, log.Next)
}

func TestAnEmptyFetchHasAnEpochOnlyAtTheEndOfTheLog(t *testing.T) {
	require.Equal(t, none, epochs.Cut(&broker.TopicLog{Next: 4, High: 9}))
	require.EqualValues(t, 6, epochs.Cut(&broker.TopicLog{Next: 9, High: 9}))
}
