package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/cespare/xxhash/v2"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature/connector/archive/store"
)

const (
	// compressorLag is more than a compressor writes at once.
	compressorLag = 256 << 10
	// maxEmptyFetches bounds the fetches that bring nothing because their segment was being rewritten.
	maxEmptyFetches = 10
)

// object is a range of one partition, as compressed lines.
type object struct {
	format *format
	// next is the offset to read next, and end the one at which to stop.
	next, end int64
	// The object ends early before its lines exceed maxLines bytes, or once its body reaches maxBody.
	maxLines, maxBody int64

	body     bytes.Buffer
	messages int
	lines    int64
	// first is the offset of the first message.
	first int64
	// found also counts the messages that the filter excludes.
	found int64
	// offsets is a hash of the messages' offsets.
	offsets *xxhash.Digest
}

// read returns the planned object of a partition, or else a new one whose body has about room bytes at most.
func (a *Archiver) read(ctx context.Context, p store.Partition, room int64) (*object, error) {
	o := &object{format: a.format, next: p.Start, end: p.End, maxLines: a.Destination.ObjectSize(), maxBody: room}
	if p.Plan.Name != "" {
		o = &object{format: formatOf(p.Plan.Name), next: p.Plan.Start, end: p.Plan.End}
		o.maxLines = math.MaxInt64
		o.maxBody = max(2*p.Plan.Bytes, a.MaxBytes-workingBytes) // only a wider filter reaches that
	}
	o.offsets = xxhash.New()
	o.body.Grow(int(room + min(room, compressorLag)))

	writer := o.format.compressors.Get().(compressor)
	defer o.format.compressors.Put(writer)
	writer.Reset(&o.body)
	defer writer.Reset(nil) // the pool must not keep the body

	encoder := &lineEncoder{queue: a.Destination.Queue, partition: p.Name}
	for empty := 0; o.next < o.end; {
		before := o.next
		err := a.readPage(ctx, o, encoder, writer)
		if err != nil && broker.CauseOf(err).Reason == fault.ObjectDamaged {
			err = o.meetDamage(p, err)
		}
		if err != nil {
			return nil, err
		}

		if o.next == before && o.next < o.end {
			empty++
		}
		if empty == maxEmptyFetches {
			return nil, fmt.Errorf("offset %d keeps being rewritten", o.next)
		}
	}
	return o, writer.Close()
}

// meetDamage handles a missing or damaged body at o.next. Only a seek moves the archive past it.
func (o *object) meetDamage(p store.Partition, cause error) error {
	switch {
	case p.Cursor > o.next: // the range was planned before the seek
		o.next = p.Cursor
	case p.Plan.Name == "" && o.next > p.Start:
		o.end = o.next // what precedes the damage is archived first, so that the seek skips nothing else
	default:
		return fmt.Errorf("offset %d: %w", o.next, cause)
	}
	return nil
}

// readPage adds the messages of one fetch.
func (a *Archiver) readPage(ctx context.Context, o *object, encoder *lineEncoder, writer compressor) error {
	entry := broker.FetchEntry{
		Queue: encoder.queue, Partition: encoder.partition, Offset: o.next, MaxBytes: segment.MaxBytes,
	}
	pages, release, err := a.Env.Broker.Fetch(ctx,
		broker.FetchRequest{Tenant: a.tenant, Entries: []broker.FetchEntry{entry}})
	if err != nil {
		return err
	}
	defer release()

	page := &pages[0]
	switch {
	case page.Problem == broker.OffsetOutOfRange && o.next < page.Start:
		o.next = page.Start // retention was faster
		return nil
	case page.Problem != "":
		return store.ErrLost // the partition was deleted
	}

	for i := range page.Records {
		record := &page.Records[i]
		if record.Offset >= o.end {
			break
		}

		if !a.Filter.Match(record.Metadata, record.Payload) {
			o.found++
			continue
		}

		line, err := encoder.encode(record)
		if err != nil {
			return fmt.Errorf("encode offset %d: %w", record.Offset, err)
		}
		if err := o.add(writer, record.Offset, line); err != nil {
			return err
		}
	}
	o.next = page.Next
	return nil
}

func (o *object) add(writer compressor, offset int64, line []byte) error {
	if o.messages == 0 {
		o.first = offset
	} else if o.lines+int64(len(line)) > o.maxLines {
		o.end = offset
		return nil
	}

	if _, err := writer.Write(line); err != nil {
		return fmt.Errorf("compress: %w", err)
	}

	o.found++
	o.messages++
	o.lines += int64(len(line))
	_, _ = o.offsets.Write(binary.BigEndian.AppendUint64(nil, uint64(offset))) // a hash never fails

	if o.lines >= o.maxLines || int64(o.body.Len()) >= o.maxBody {
		o.end = offset + 1
	}
	return nil
}

// sum tells whether two readings of a range found the same messages.
func (o *object) sum() int64 { return int64(o.offsets.Sum64()) }
