package produce_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/kafkatest"
	"waggle/api/kafka/produce"
)

// compressSet returns one message that holds the set.
func compressSet(t testing.TB, codec string, magic int8, set []byte) []byte {
	packed := compress(t, codec, kmsg.RecordBatch{Records: set})
	return kafkatest.Message(magic, int8(packed.Attributes), nil, packed.Records)
}

func TestMessageSetsAreKeptByteForByte(t *testing.T) {
	t.Parallel()
	for magic, timestamp := range []int64{0, kafkatest.MessageTime} {
		records := []kmsg.Record{
			{Key: []byte{0xff}, Value: []byte("text"), TimestampDelta64: timestamp},
			{Key: []byte{}, TimestampDelta64: timestamp},
			{Value: []byte{}, TimestampDelta64: timestamp},
		}
		var plain []byte
		for _, record := range records {
			plain = append(plain, kafkatest.Message(int8(magic), 0, record.Key, record.Value)...)
		}

		for _, codec := range []string{"gzip", "snappy", "xerial", "lz4"} {
			packed := compressSet(t, codec, int8(magic), plain)
			batch, failure := produce.Decode(slices.Concat(packed, plain, packed), "subject")
			require.Nil(t, failure, codec)
			require.Negative(t, batch.Producer)
			require.Equal(t, slices.Repeat(records, 3), restore(t, batch, "subject"), codec)
		}
	}
}

func TestOnlyFormat0MayHaveAWrongLZ4HeaderChecksum(t *testing.T) {
	t.Parallel()
	set := kafkatest.Message(0, 0, nil, []byte("a"))
	for checksumAt, size := range map[int]int{6: 0, 14: len(set)} {
		var frame bytes.Buffer
		writer := lz4.NewWriter(&frame)
		require.NoError(t, writer.Apply(lz4.SizeOption(uint64(size))))
		_, err := writer.Write(set)
		require.NoError(t, err)
		require.NoError(t, writer.Close())
		frame.Bytes()[checksumAt]++

		_, failure := produce.Decode(kafkatest.Message(0, 3, nil, frame.Bytes()), "")
		require.Nil(t, failure)
		_, failure = produce.Decode(kafkatest.Message(1, 3, nil, frame.Bytes()), "")
		require.NotNil(t, failure)
	}
}

func TestBadMessageSetsAreRefused(t *testing.T) {
	t.Parallel()
	valid := kafkatest.Message(1, 0, nil, []byte("value"))
	flipped := bytes.Clone(valid)
	flipped[len(flipped)-1]++
	megabyte := compressSet(t, "snappy", 0, kafkatest.Message(0, 0, nil, make([]byte, 1<<20)))

	for name, c := range map[string]struct {
		set  []byte
		want *kerr.Error
	}{
		"truncated":       {slices.Concat(valid, valid[:20]), kerr.CorruptMessage},
		"wrong checksum":  {slices.Concat(valid, flipped), kerr.CorruptMessage},
		"then a batch":    {slices.Concat(valid, produce.EncodeValue("a")), kerr.CorruptMessage},
		"not compressed":  {kafkatest.Message(0, 1, nil, valid), kerr.CorruptMessage},
		"short LZ4 frame": {kafkatest.Message(0, 3, nil, []byte{4, 0x22, 0x4d, 0x18, 0x68}), kerr.CorruptMessage},
		"empty":           {compressSet(t, "gzip", 1, nil), kerr.CorruptMessage},
		"nested":          {compressSet(t, "gzip", 1, compressSet(t, "gzip", 1, valid)), kerr.CorruptMessage},
		"zstd":            {compressSet(t, "zstd", 1, valid), kerr.UnsupportedCompressionType},
		"large":           {kafkatest.Message(0, 0, nil, make([]byte, produce.MaxBatchBytes)), kerr.MessageTooLarge},
		"large in total":  {bytes.Repeat(megabyte, produce.MaxPlainBytes>>20), kerr.MessageTooLarge},
	} {
		_, failure := produce.Decode(c.set, "")
		require.NotNil(t, failure, name)
		require.Equal(t, c.want, failure.Kind, "%s: %s", name, failure)
	}
}

func TestAMessageSetHasABoundedNumberOfMessages(t *testing.T) {
	t.Parallel()
	some := compressSet(t, "snappy", 0, bytes.Repeat(kafkatest.Message(0, 0, nil, nil), 1024))
	_, failure := produce.Decode(bytes.Repeat(some, produce.MaxRecords/1024+1), "")
	require.NotNil(t, failure)
	require.Contains(t, failure.Text, "1048576 records")
}
