package api

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/pushitem"
	"waggle/internal/domain/compact"
	"waggle/internal/domain/payload"
)

var compactPushOffer = []string{"1"}

// decodeCompact is decode for the compact encoding; see docs/reference/compact.md.
func (d *pushDecoder) decodeCompact(data []byte) ([]broker.PushItem, error) {
	d.items = d.items[:0]
	d.irregular = false
	if len(data) == 0 || data[0] != compact.PushMark {
		return nil, badBody(errors.New("a compact push begins with the byte 1; for JSON, change the Content-Type"))
	}

	r := compact.Reader{Rest: data[1:]}
	count := r.Number()
	if count > maxItems {
		return nil, tooMany("items", maxItems)
	}

	var ids strings.Builder
	for at := range int(count) {
		if err := d.compactItem(&r, &ids); err != nil {
			return nil, fmt.Errorf("items[%d]: %w", at, err)
		}
	}

	switch {
	case r.Err != nil:
		return nil, badBody(r.Err)
	case len(r.Rest) > 0:
		return nil, badBody(fmt.Errorf("%d bytes follow the last item; check the number of items", len(r.Rest)))
	}
	return d.items, nil
}

// compactItem reads and checks one item.
func (d *pushDecoder) compactItem(r *compact.Reader, ids *strings.Builder) (err error) {
	flags := r.Number()
	if flags > compact.KnownFlags {
		return fmt.Errorf("unknown flags %#x; upgrade the broker", flags&^compact.KnownFlags)
	}

	item := broker.PushItem{Partition: broker.DefaultPartition}
	if item.Queue, err = d.compactName(r, "queue"); err != nil {
		return err
	}
	if flags&compact.HasPartition != 0 {
		if item.Partition, err = d.compactName(r, "partition"); err != nil {
			return err
		}
	}
	if flags&compact.HasTransactionID != 0 {
		item.TransactionID, item.HasTransactionID = keep(ids, r.Field()), true
	}
	if err := d.metadata.decodeCompact(r, flags, &item); err != nil {
		return err
	}
	delayMs, deliverAt := readCompactDelay(r, flags)

	item.Payload = r.Field()
	if r.Err != nil {
		return badBody(r.Err)
	}
	if item.Metadata.Encoding() == payload.Plain {
		item.Payload = bytes.Trim(item.Payload, jsonwire.Space) // a JSON request cannot carry it either
	}

	if err := pushitem.Check(&item); err != nil {
		return err
	}
	if err := d.delayed.add(len(d.items), &item, delayMs, deliverAt); err != nil {
		return err
	}
	d.items = append(d.items, item)
	return nil
}

// compactName checks the length first, because the table of names outlives the request.
func (d *pushDecoder) compactName(r *compact.Reader, field string) (string, error) {
	name := r.Field()
	if len(name) > maxName {
		return "", fmt.Errorf("%s is longer than %d bytes", field, maxName)
	}
	return d.names.intern(name), nil
}

// readCompactDelay returns the time fields as JSON values, so that both encodings share their rules.
func readCompactDelay(r *compact.Reader, flags uint64) (delayMs, deliverAt []byte) {
	if flags&compact.HasDelay != 0 {
		delayMs = strconv.AppendInt(nil, r.Signed(), 10)
	}
	if flags&compact.HasDeliverAt != 0 {
		const longerThanAnyTime = 256
		text := r.Field()
		deliverAt = jsonwire.AppendString(nil, text[:min(len(text), longerThanAnyTime)])
	}
	return delayMs, deliverAt
}

// decodeCompact sets the item's metadata. It leaves the limits to pushitem.Check.
func (d *metadataDecoder) decodeCompact(r *compact.Reader, flags uint64, item *broker.PushItem) (err error) {
	if flags&(compact.HasKey|compact.HasHeaders|compact.HasSchemaVersion|compact.HasWire) == 0 {
		return nil
	}
	if len(d.arena) > maxArena {
		d.arena = nil // growing it further would copy what earlier items already point to
	}

	start := len(d.arena)
	if flags&compact.HasKey != 0 {
		d.arena = d.arena.WithKey(r.Field())
	}
	if flags&compact.HasHeaders != 0 {
		if d.arena, err = appendCompactHeaders(d.arena, r); err != nil {
			return err
		}
	}
	if flags&compact.HasSchemaVersion != 0 {
		version := r.Number()
		if r.Err == nil && (version == 0 || version > math.MaxUint32) {
			return fmt.Errorf("schemaVersion must be an integer from 1 to %d", uint32(math.MaxUint32))
		}
		d.arena = d.arena.WithSchemaVersion(uint32(version))
	}
	if flags&compact.HasWire != 0 {
		wire := r.Wire(pushitem.MaxWireHeaders)
		if d.arena, err = pushitem.AppendWire(d.arena, start, &wire); err != nil {
			return err
		}
	}

	item.Metadata = slices.Clip(d.arena[start:])
	_, hasKey := item.Metadata.RawKey()
	item.ByKey = hasKey && flags&compact.HasPartition == 0
	return nil
}

func appendCompactHeaders(arena segment.Metadata, r *compact.Reader) (segment.Metadata, error) {
	count := r.Number()
	if count > maxHeaders {
		const format = "headers must have at most %d entries and %d bytes of names and values"
		return nil, fmt.Errorf(format, maxHeaders, maxHeaderBytes)
	}

	start := len(arena)
	for range count {
		name, value := r.Field(), r.Field()
		if r.Err != nil {
			return nil, badBody(r.Err)
		}

		for earlier := range arena[start:].Headers() {
			if bytes.Equal(earlier, name) {
				return nil, fmt.Errorf("headers has the name %.100q twice", name)
			}
		}
		arena = arena.WithHeader(name, value)
	}
	return arena, nil
}
