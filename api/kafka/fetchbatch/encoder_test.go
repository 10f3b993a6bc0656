package fetchbatch

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
)

// randomBytes may return nil or an empty slice.
func randomBytes(random *rand.Rand) []byte {
	if random.IntN(5) == 0 {
		return nil
	}
	field := make([]byte, random.IntN(3)*random.IntN(100))
	for i := range field {
		field[i] = byte(random.IntN(256))
	}
	return field
}

// randomLog returns a log with gaps, and the records that a client must see in it.
func randomLog(random *rand.Rand) (*broker.TopicLog, []kgo.Record) {
	log := &broker.TopicLog{}
	var want []kgo.Record
	for range 1 + random.IntN(3) {
		var builder segment.Builder
		base := log.Next + random.Int64N(1000)
		for i := range 1 + random.IntN(20) {
			r := kgo.Record{Offset: base + int64(i), Key: randomBytes(random), Value: randomBytes(random)}
			r.Timestamp = time.UnixMilli(random.Int64N(1 << 42))
			var headers []segment.Header
			for range random.IntN(3) {
				header := kgo.RecordHeader{Key: string(randomBytes(random)), Value: randomBytes(random)}
				r.Headers = append(r.Headers, header)
				headers = append(headers, segment.Header{Name: []byte(header.Key), Value: header.Value})
			}

			metadata := segment.Metadata{}.WithEncoding(payload.Classify(r.Value)).WithRawHeaders(headers)
			metadata = metadata.WithTimestamp(r.Timestamp.UnixMilli())
			if r.Key != nil {
				metadata = metadata.WithRawKey(r.Key)
			}
			stored := segment.Record{Payload: r.Value, Metadata: metadata, TransactionID: new("id")}
			stored.Removed = i > 0 && random.IntN(4) == 0
			builder.AppendEncoded(segment.AppendRecord(nil, &stored), segment.Hash{})
			if !stored.Removed {
				want = append(want, r)
			}
		}
		log.Runs = append(log.Runs, broker.LogRun{Segment: builder.Segment(), Base: base})
		log.Next = base + int64(builder.Len())
	}
	return log, want
}

// decode returns what franz-go makes of a batch, and its position afterwards.
func decode(t *testing.T, batch []byte, offset int64) ([]*kgo.Record, int64) {
	t.Helper()
	partition := kmsg.FetchResponseTopicPartition{RecordBatches: batch}
	options := kgo.ProcessFetchPartitionOpts{Offset: offset}
	decoded, next := kgo.ProcessFetchPartition(options, &partition, kgo.DefaultDecompressor(), nil)
	require.NoError(t, decoded.Err)
	return decoded.Records, next
}

func TestAClientDecodesAPrefixAndContinuesAtTheNextRecord(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var encoder Encoder
	for range 300 {
		log, want := randomLog(random)
		limit := random.IntN(8000)
		encoder.Reset()
		batch := encoder.Records(log, limit, -1)
		got, next := decode(t, batch, 0)

		require.NotEmpty(t, got)
		require.True(t, len(batch) <= limit || len(got) == 1)
		for i, r := range got {
			require.Equal(t, want[i].Offset, r.Offset)
			require.Equal(t, want[i].Key, r.Key)
			require.Equal(t, want[i].Value, r.Value)
			require.Equal(t, want[i].Headers, append([]kgo.RecordHeader(nil), r.Headers...))
			require.Equal(t, want[i].Timestamp.UnixMilli(), r.Timestamp.UnixMilli())
		}
		if len(got) < len(want) {
			require.Equal(t, want[len(got)].Offset, next)
		} else {
			require.Equal(t, log.Next, next)
		}
	}
}

func TestABatchEndsBeforeItsOffsetsOverflow(t *testing.T) {
	t.Parallel()
	log, _ := randomLog(rand.New(rand.NewPCG(1, 2)))
	far := log.Runs[0]
	far.Base += 1 << 32
	log.Runs = append(log.Runs[:1], far)

	got, next := decode(t, new(Encoder).Records(log, math.MaxInt, -1), 0)
	require.LessOrEqual(t, len(got), far.Segment.Len())
	require.Equal(t, log.Runs[0].Base+math.MaxInt32, next)
}

func TestAGapShowsNoRecord(t *testing.T) {
	t.Parallel()
	for _, version := range []int16{4, 12} {
		for _, offset := range []int64{0, 7} {
			got, next := decode(t, new(Encoder).Gap(offset, 100, version, -1), offset)
			require.Empty(t, got)
			require.EqualValues(t, 100, next)
		}
	}
}

func TestEncodingAllocatesNothing(t *testing.T) {
	log, _ := randomLog(rand.New(rand.NewPCG(1, 2)))
	var encoder Encoder
	require.Zero(t, testing.AllocsPerRun(10, func() {
		encoder.Reset()
		encoder.Records(log, math.MaxInt, -1)
	}))
}
