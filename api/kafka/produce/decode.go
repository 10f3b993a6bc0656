package produce

import (
	"errors"
	"hash/crc32"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/poison"
)

// The limits of one batch.
const (
	// MaxBatchBytes limits the batch as it was sent.
	MaxBatchBytes = 8 << 20
	// MaxPlainBytes limits its records after decompression.
	MaxPlainBytes = 64 << 20
	// MaxStoredBytes limits its records in stored form, where each has the subject of the producer's token.
	MaxStoredBytes = 96 << 20
	// MaxRecords limits their number.
	MaxRecords = 1 << 20
	// MaxHeaders limits the headers of each record.
	MaxHeaders = 1 << 16
)

// Positions and bits in a batch, from Kafka's description of the record batch format.
const (
	batchMagic  = 2
	magicAt     = 16
	checksumEnd = 21
	// lengthEnd is where the bytes begin that the length field counts.
	lengthEnd = 12

	codecBits        = 0b111
	transactionalBit = 1 << 4
	controlBit       = 1 << 5

	// minRecordBytes is the size of a record without key, value and headers.
	minRecordBytes = 7
)

const (
	// recordOverhead is about what the stored form adds to a Kafka record.
	recordOverhead = 12
	// maxKeptBuffer is the size up to which a decoder's buffers are used again.
	maxKeptBuffer = 2 << 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Decoded is a batch in stored form, with what the limits of its topic apply to.
type Decoded struct {
	broker.ProduceBatch
	sentBytes int
	// oldest and newest are the extreme timestamps. Without timestamps, they are within every limit.
	oldest, newest int64
}

// Decode checks one record batch or message set, and converts it. The result shares no memory with raw. subject is
// stored with each record.
func Decode(raw []byte, subject string) (Decoded, *Failure) {
	d := decoders.Get().(*decoder)
	defer d.recycle()
	d.subject = subject
	d.oldest = math.MaxInt64

	var failure *Failure
	switch {
	case len(raw) > MaxBatchBytes:
		failure = Refuse(kerr.MessageTooLarge, "a batch may have %d bytes; send smaller ones", MaxBatchBytes)
	case len(raw) > magicAt && raw[magicAt] < batchMagic:
		d.batch = broker.ProduceBatch{Producer: -1, Epoch: -1, Sequence: -1}
		failure = d.convertSet(raw, false)
	default:
		failure = d.convertBatch(raw)
	}
	if failure != nil {
		return Decoded{}, failure
	}
	return Decoded{ProduceBatch: d.batch, sentBytes: len(raw), oldest: d.oldest, newest: d.newest}, nil
}

func (d *decoder) convertBatch(raw []byte) *Failure {
	header, failure := readHeader(raw)
	if failure != nil {
		return failure
	}

	records, failure := d.decompress(int(header.Attributes&codecBits), header.Records)
	if failure != nil {
		return failure
	}

	d.batch = broker.ProduceBatch{
		Producer: header.ProducerID,
		Epoch:    header.ProducerEpoch,
		Sequence: header.FirstSequence,
	}
	return d.convert(&header, records)
}

func readHeader(raw []byte) (header kmsg.RecordBatch, failure *Failure) {
	switch {
	case len(raw) > magicAt && raw[magicAt] > batchMagic:
		return header, Refuse(kerr.UnsupportedForMessageFormat, "use record format 0, 1 or 2")
	case header.UnsafeReadFrom(raw) != nil:
		return header, Refuse(kerr.CorruptMessage, "the batch is truncated")
	case lengthEnd+int(header.Length) != len(raw):
		return header, Refuse(kerr.InvalidRecord, "send exactly one batch for each partition of a request")
	case crc32.Checksum(raw[checksumEnd:], castagnoli) != uint32(header.CRC):
		return header, Refuse(kerr.CorruptMessage, "the checksum of the batch is wrong")
	case header.Attributes&transactionalBit != 0 && header.ProducerID < 0:
		return header, Refuse(kerr.InvalidRecord, "a transactional batch needs a producer ID")
	case header.Attributes&controlBit != 0:
		return header, Refuse(kerr.InvalidRecord, "clients cannot write control batches")
	case header.NumRecords > MaxRecords:
		return header, errTooManyRecords
	case header.NumRecords < 1 || header.LastOffsetDelta != header.NumRecords-1:
		return header, Refuse(kerr.InvalidRecord, "the batch is empty, or its offsets do not match its records")
	case header.ProducerID >= 0 && (header.ProducerEpoch < 0 || header.FirstSequence < 0):
		return header, Refuse(kerr.InvalidRecord, "a batch with a producer ID needs an epoch and a sequence number")
	}
	return header, nil
}

var errTooManyRecords = Refuse(kerr.MessageTooLarge, "a batch may have %d records; send smaller ones", MaxRecords)

// isTransactional reads the mark of a batch, which is in the second byte after the checksum.
func isTransactional(raw []byte) bool {
	return len(raw) > checksumEnd+1 && raw[magicAt] == batchMagic && raw[checksumEnd+1]&transactionalBit != 0
}

// decoder converts one batch at a time.
type decoder struct {
	subject string
	batch   broker.ProduceBatch
	stored  int
	// oldest and newest are those of Decoded.
	oldest, newest int64
	// A message set declares neither its number of messages nor its size after decompression.
	messages     int
	decompressed int

	// These buffers outlive the batch.
	plain    []byte
	encoded  []byte
	metadata segment.Metadata
	headers  []segment.Header
}

var decoders = sync.Pool{New: func() any { return new(decoder) }}

func (d *decoder) recycle() {
	if max(cap(d.plain), cap(d.encoded), cap(d.metadata)) > maxKeptBuffer {
		return
	}

	poison.Bytes(d.plain)
	poison.Bytes(d.encoded)
	poison.Bytes(d.metadata)
	*d = decoder{plain: d.plain, encoded: d.encoded, metadata: d.metadata}
	decoders.Put(d)
}

// decompress returns bytes that are valid until the next call.
func (d *decoder) decompress(codec int, packed []byte) ([]byte, *Failure) {
	if codec == codecNone {
		return packed, nil
	}
	if codec > codecZstd {
		return nil, Refuse(kerr.UnsupportedCompressionType, "use gzip, snappy, lz4, zstd or no compression")
	}

	plain, err := decompress(codec, packed, d.plain)
	d.decompressed += len(plain)
	if errors.Is(err, errTooLarge) || d.decompressed > MaxPlainBytes {
		const format = "a batch may have %d bytes after decompression; send smaller ones"
		return nil, Refuse(kerr.MessageTooLarge, format, MaxPlainBytes)
	}
	if err != nil {
		return nil, Refuse(kerr.CorruptMessage, "decompress the batch: %v", err)
	}
	d.plain = plain
	return plain, nil
}

var errBadRecord = Refuse(kerr.InvalidRecord, "the records of the batch are malformed")

func (d *decoder) convert(header *kmsg.RecordBatch, records []byte) *Failure {
	count := int(header.NumRecords)
	if count > len(records)/minRecordBytes {
		return errBadRecord
	}

	reader := kbin.Reader{Src: records}
	for i := range count {
		left := len(reader.Src)
		record, failure := d.readRecord(reader.Span(int(reader.Varint())), header.FirstTimestamp, i)
		if failure != nil {
			return failure
		}
		if failure := d.add(record, count-i, left); failure != nil {
			return failure
		}
	}

	if len(reader.Src) > 0 {
		return errBadRecord
	}
	return nil
}

// add appends a record to the batch. The numbers are those of segment.
func (d *decoder) add(record segment.Record, records, bytes int) *Failure {
	d.encoded = segment.AppendRecord(d.encoded[:0], &record)
	d.stored += len(d.encoded)
	if d.stored > MaxStoredBytes {
		const format = "a batch may have %d bytes in stored form; send smaller ones"
		return Refuse(kerr.MessageTooLarge, format, MaxStoredBytes)
	}

	d.batch.Format = max(d.batch.Format, record.Metadata.Format())
	d.segment(records, bytes).AppendEncoded(d.encoded, segment.Hash{})
	return nil
}

// segment returns a builder with room for the encoded record. The numbers include that record and those after it.
func (d *decoder) segment(records, bytes int) *segment.Builder {
	n := len(d.batch.Segments)
	if n > 0 && d.batch.Segments[n-1].Fits(1, len(d.encoded)) {
		return d.batch.Segments[n-1]
	}

	// Records of the average size fill the builder. It grows if they are larger.
	average := bytes/records + 1 + recordOverhead + len(d.subject)
	records = min(records, segment.MaxRecords, segment.MaxBytes/average+1)
	builder := &segment.Builder{}
	builder.Grow(records, max(len(d.encoded), min(records*average, segment.MaxBytes)))
	d.batch.Segments = append(d.batch.Segments, builder)
	return builder
}

// readRecord returns a record that is valid until the next call. kmsg.Record would allocate for each one's headers.
func (d *decoder) readRecord(raw []byte, firstTimestamp int64, index int) (segment.Record, *Failure) {
	reader := kbin.Reader{Src: raw}
	reader.Int8() // attributes, which are unused
	timestamp := firstTimestamp + reader.Varlong()
	offset := reader.Varint()
	key := reader.VarintBytes()
	value := reader.VarintBytes()

	if failure := d.readHeaders(&reader); failure != nil {
		return segment.Record{}, failure
	}
	if !reader.Ok() || len(reader.Src) > 0 || int(offset) != index {
		return segment.Record{}, errBadRecord
	}
	return d.storedForm(key, value, timestamp), nil
}

// storedForm returns a record with the headers that were read last. It is valid until the next call.
func (d *decoder) storedForm(key, value []byte, timestamp int64) segment.Record {
	metadata := d.metadata[:0].WithEncoding(payload.Classify(value))
	if key != nil {
		metadata = metadata.WithRawKey(key)
	}
	if len(d.headers) > 0 {
		metadata = metadata.WithRawHeaders(d.headers)
	}
	if timestamp >= 0 {
		metadata = metadata.WithTimestamp(timestamp)
		d.oldest = min(d.oldest, timestamp)
		d.newest = max(d.newest, timestamp)
	}
	d.metadata = metadata
	return segment.Record{ProducerSub: d.subject, Payload: value, Metadata: metadata}
}

func (d *decoder) readHeaders(reader *kbin.Reader) *Failure {
	count := reader.Varint()
	if count < 0 {
		return errBadRecord
	}
	if count > MaxHeaders {
		return Refuse(kerr.MessageTooLarge, "a record may have %d headers", MaxHeaders)
	}

	d.headers = d.headers[:0]
	for range count {
		header := segment.Header{Name: reader.VarintBytes(), Value: reader.VarintBytes()}
		if header.Name == nil {
			return errBadRecord
		}
		d.headers = append(d.headers, header)
	}
	return nil
}
