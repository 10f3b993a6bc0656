package produce_test

import (
	"bytes"
	"compress/gzip"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/snappy/xerial"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/api/kafka/produce"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/jsonscan"
)

var codecs = []string{"none", "gzip", "snappy", "xerial", "lz4", "zstd", "zstd stream"}

func compress(t testing.TB, codec string, batch kmsg.RecordBatch) kmsg.RecordBatch {
	var packed bytes.Buffer
	stream := func(attributes int16, writer interface {
		Write([]byte) (int, error)
		Close() error
	},
	) {
		_, err := writer.Write(batch.Records)
		require.NoError(t, err)
		require.NoError(t, writer.Close())
		batch.Attributes, batch.Records = attributes, packed.Bytes()
	}

	switch codec {
	case "gzip":
		writer, err := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
		require.NoError(t, err)
		stream(1, writer)
	case "snappy":
		batch.Attributes, batch.Records = 2, snappy.Encode(nil, batch.Records)
	case "xerial":
		batch.Attributes, batch.Records = 2, xerial.Encode(nil, batch.Records)
	case "lz4":
		stream(3, lz4.NewWriter(&packed))
	case "zstd", "zstd stream":
		writer, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
		require.NoError(t, err)
		if codec == "zstd" {
			batch.Attributes, batch.Records = 4, writer.EncodeAll(batch.Records, nil)
		} else {
			stream(4, writer)
		}
	}
	return batch
}

func randomBytes(random *rand.Rand) []byte {
	choices := [][]byte{
		nil, {}, []byte("null"), []byte(`{"a":1}`), []byte("text"), {0xff, 0}, bytes.Repeat([]byte("long"), 5000),
	}
	return choices[random.IntN(len(choices))]
}

// restore returns the records as a consumer gets them.
func restore(t *testing.T, batch produce.Decoded, subject string) (records []kmsg.Record) {
	for _, builder := range batch.Segments {
		require.LessOrEqual(t, builder.Len(), segment.MaxRecords)
		for i := range builder.Len() {
			stored := builder.Segment().Record(i)
			require.Equal(t, subject, stored.ProducerSub)
			require.LessOrEqual(t, stored.Metadata.Format(), batch.Format)
			require.NoError(t, jsonscan.Check(payload.JSON(stored.Metadata.Encoding(), stored.Payload)))

			var record kmsg.Record
			record.Key, _ = stored.Metadata.RawKey()
			record.TimestampDelta64, _ = stored.Metadata.Timestamp()
			if !payload.IsNull(stored.Metadata.Encoding(), stored.Payload) {
				record.Value = stored.Payload
			}
			for name, value := range stored.Metadata.RawHeaders() {
				record.Headers = append(record.Headers, kmsg.Header{Key: string(name), Value: value})
			}
			records = append(records, record)
		}
	}
	return records
}

func TestRandomBatchesAreKeptByteForByte(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for round := range 70 {
		records := make([]kmsg.Record, 1+random.IntN(1+round*2))
		for i := range records {
			records[i] = kmsg.Record{Key: randomBytes(random), Value: randomBytes(random)}
			records[i].TimestampDelta64 = random.Int64N(1 << 45)
			for range random.IntN(4) {
				header := kmsg.Header{Key: string(randomBytes(random)), Value: randomBytes(random)}
				records[i].Headers = append(records[i].Headers, header)
			}
		}

		raw := kafkatest.Encode(compress(t, codecs[round%len(codecs)], kafkatest.Batch(records...)))
		decoded, failure := produce.Decode(raw, "alice")
		require.Nil(t, failure)
		clear(raw)
		require.Equal(t, records, restore(t, decoded, "alice"))
	}
}

func TestMalformedBatchesAreRefused(t *testing.T) {
	t.Parallel()
	changed := func(change func(*kmsg.RecordBatch)) []byte {
		batch := kafkatest.Batch(kafkatest.Values("a", "b")...)
		change(&batch)
		return kafkatest.Encode(batch)
	}
	valid := changed(func(*kmsg.RecordBatch) {})
	flipped := bytes.Clone(valid)
	flipped[len(flipped)-2]++
	one := kafkatest.Batch(kafkatest.Values("a")...).Records

	for want, batches := range map[*kerr.Error][][]byte{
		kerr.CorruptMessage: {
			nil, valid[:30], valid[:len(valid)-1], flipped,
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 1 }),
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 2 }),
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 3 }),
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 4 }),
		},
		kerr.UnsupportedForMessageFormat: {changed(func(b *kmsg.RecordBatch) { b.Magic = 3 })},
		kerr.UnsupportedCompressionType:  {changed(func(b *kmsg.RecordBatch) { b.Attributes = 5 })},
		kerr.InvalidRecord: {
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 16 }),
			bytes.Repeat(valid, 2),
			kafkatest.Encode(kafkatest.Batch()),
			changed(func(b *kmsg.RecordBatch) { b.Attributes = 32 }),
			changed(func(b *kmsg.RecordBatch) { b.LastOffsetDelta = 5 }),
			changed(func(b *kmsg.RecordBatch) { b.ProducerID, b.ProducerEpoch = 1, 0 }),
			changed(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 1, 0 }),
			changed(func(b *kmsg.RecordBatch) { b.NumRecords, b.LastOffsetDelta = 3, 2 }),
			changed(func(b *kmsg.RecordBatch) { b.Records = bytes.Repeat(one, 2) }),
			changed(func(b *kmsg.RecordBatch) { b.Records[0] = 1 }),
			changed(func(b *kmsg.RecordBatch) { b.Records[len(b.Records)-1] = 2 }),
		},
	} {
		for i, raw := range batches {
			_, failure := produce.Decode(raw, "")
			require.NotNil(t, failure, "%s %d", want.Message, i)
			require.Equal(t, want, failure.Kind, "%d: %s", i, failure)
		}
	}
}

func TestEachLimitOfABatchHolds(t *testing.T) {
	t.Parallel()
	refused := func(text string, batch kmsg.RecordBatch, subject string) {
		t.Helper()
		_, failure := produce.Decode(kafkatest.Encode(batch), subject)
		require.NotNil(t, failure)
		require.Equal(t, kerr.MessageTooLarge, failure.Kind, failure)
		require.Contains(t, failure.Text, text)
	}

	refused("8388608 bytes", kafkatest.Batch(kmsg.Record{Value: make([]byte, 8<<20)}), "")
	refused("1048576 records", kmsg.RecordBatch{Magic: 2, NumRecords: 1<<20 + 1}, "")
	refused("65536 headers", kafkatest.Batch(kmsg.Record{Headers: make([]kmsg.Header, 1<<16+1)}), "")
	refused("stored form", kafkatest.Batch(make([]kmsg.Record, 100)...), strings.Repeat("s", 1<<20))

	_, failure := produce.Decode(kafkatest.Encode(kafkatest.Batch(kmsg.Record{Value: make([]byte, 8<<20-100)})), "")
	require.Nil(t, failure)
}

func TestDecompressionIsBounded(t *testing.T) {
	t.Parallel()
	// Each format lets a stream be repeated, which is much quicker than compressing it all.
	const pieces = produce.MaxPlainBytes>>20 + 1
	for _, codec := range []string{"gzip", "xerial", "lz4", "zstd", "zstd stream"} {
		batch := compress(t, codec, kmsg.RecordBatch{Magic: 2, NumRecords: 1, Records: make([]byte, 1<<20)})
		header := 0
		if codec == "xerial" {
			header = 16
		}
		batch.Records = append(batch.Records[:header:header], bytes.Repeat(batch.Records[header:], pieces)...)

		_, failure := produce.Decode(kafkatest.Encode(batch), "")
		require.Equal(t, kerr.MessageTooLarge, failure.Kind, "%s: %s", codec, failure)
	}
}

func FuzzDecode(f *testing.F) {
	record := kmsg.Record{Key: []byte{0xff}, Value: []byte("1"), Headers: []kmsg.Header{{Key: "h"}}}
	for _, codec := range codecs {
		batch := compress(f, codec, kafkatest.Batch(record, record))
		f.Add(batch.Attributes, batch.NumRecords, batch.Records)
		f.Add(int16(0), int32(1), compressSet(f, codec, 0, kafkatest.Message(0, 0, nil, []byte("1"))))
	}

	f.Fuzz(func(t *testing.T, attributes int16, count int32, records []byte) {
		_, _ = produce.Decode(records, "")

		batch := kafkatest.Batch()
		batch.Attributes, batch.NumRecords, batch.LastOffsetDelta, batch.Records = attributes, count, count-1, records
		decoded, failure := produce.Decode(kafkatest.Encode(batch), "")
		if failure == nil {
			require.Len(t, restore(t, decoded, ""), int(count))
		}
	})
}

func init() {
	produce.EncodeValue = func(value string) []byte {
		return kafkatest.Encode(kafkatest.Batch(kafkatest.Values(value)...))
	}
}
