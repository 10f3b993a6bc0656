package api

import (
	"fmt"
	"hash/maphash"
	"strings"
	"sync"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// pushDecoder reads the body of a push. Payloads stay where they are in the body, names and transaction ids are
// copied: the broker keeps those. Decoders are pooled because all of this runs once a message.
type pushDecoder struct {
	scanner  jsonwire.Scanner
	items    []broker.PushItem
	names    internTable
	metadata metadataDecoder
	// delayed are those items of the last body that have a delay.
	delayed delayedItems
	// irregular is set if the last body has an unknown key, or may have a repeated one.
	irregular bool
}

var pushDecoders = sync.Pool{New: func() any { return &pushDecoder{names: internTable{seed: maphash.MakeSeed()}} }}

func takePushDecoder() *pushDecoder { return pushDecoders.Get().(*pushDecoder) }

const maxPooledItems = 4096

// release gives the decoder back. The items of its last body must not be used afterwards.
func (d *pushDecoder) release() {
	clear(d.items)
	d.items = d.items[:0]
	d.scanner.Reset(nil)
	d.metadata = metadataDecoder{}
	d.delayed = delayedItems{}
	if cap(d.items) <= maxPooledItems {
		pushDecoders.Put(d)
	}
}

// maxItems bounds what one push or one batch of acks may hold. Each costs some hundred bytes of memory, however short it is.
const maxItems = 200_000

// decode reads a whole body. Its errors are texts for the client. Where a key is repeated, the last one counts.
func (d *pushDecoder) decode(data []byte) ([]broker.PushItem, error) {
	d.items = d.items[:0]
	d.irregular = false
	var ids strings.Builder
	s := &d.scanner
	s.Reset(data)
	found := false
	s.BeginObject()
	for key, ok := s.NextKey(); ok; key, ok = s.NextKey() {
		if string(key) != "items" {
			d.irregular = true
			s.Raw()
			continue
		}
		d.irregular = d.irregular || found
		found = true
		d.items = d.items[:0]
		d.delayed = delayedItems{}
		s.BeginArray()
		for s.NextElement() {
			if len(d.items) == maxItems {
				return nil, tooMany("items", maxItems)
			}
			if err := d.item(&ids); err != nil {
				return nil, err
			}
		}
	}
	if err := s.End(); err != nil {
		return nil, badBody(err)
	}
	if !found {
		return nil, badBody(fmt.Errorf("missing field %q", "items"))
	}
	return d.items, nil
}

// item reads one element of items. A syntax error is left in the scanner.
func (d *pushDecoder) item(ids *strings.Builder) error {
	s := &d.scanner
	item := broker.PushItem{Partition: broker.DefaultPartition}
	var hasQueue, hasPartition bool
	var metadata rawMetadata
	var delayMs, deliverAt []byte
	var seen web.SeenKeys
	at := len(d.items)
	s.BeginObject()
	for key, ok := s.NextKey(); ok; key, ok = s.NextKey() {
		if seen.Repeats(key) {
			d.irregular = true
		}
		switch string(key) {
		case "queue":
			name, ok := s.String()
			if ok {
				if err := checkPushName("queue", name, maxName, at); err != nil {
					return err
				}
				item.Queue, hasQueue = d.names.intern(name), true
			}
		case "partition":
			item.Partition, hasPartition = broker.DefaultPartition, false
			if s.Null() {
				continue
			}
			if name, ok := s.String(); ok {
				if err := checkPushName("partition", name, maxName, at); err != nil {
					return err
				}
				item.Partition, hasPartition = d.names.intern(name), true
			}
		case "transactionId":
			item.TransactionID, item.HasTransactionID = "", false
			if s.Null() {
				continue
			}
			if id, ok := s.String(); ok {
				if err := checkPushName("transactionId", id, maxTransactionID, at); err != nil {
					return err
				}
				item.TransactionID, item.HasTransactionID = keep(ids, id), true
			}
		case "payload":
			item.Payload = s.Raw()
		case "payloadBase64":
			metadata.payloadBase64 = s.Raw()
		case "wire":
			metadata.wire = s.Raw()
			d.irregular = d.irregular || web.MayRepeatKey(metadata.wire)
		case "key":
			metadata.key = s.Raw()
		case "headers":
			metadata.headers = s.Raw()
		case "schemaVersion":
			metadata.schemaVersion = s.Raw()
		case "delayMs":
			delayMs = s.Raw()
		case "deliverAt":
			deliverAt = s.Raw()
		case "traceId", "producerSub": // the contract accepts and ignores them
			s.Raw()
		default:
			d.irregular = true
			s.Raw()
		}
	}
	switch {
	case s.Err() != nil:
		return nil
	case !hasQueue:
		return badBody(fmt.Errorf("items[%d]: missing field %q", at, "queue"))
	case item.Payload == nil && isAbsent(metadata.payloadBase64):
		return badBody(fmt.Errorf("items[%d]: missing field %q", at, "payload"))
	}
	if err := d.metadata.decode(&metadata, hasPartition, &item); err != nil {
		return fmt.Errorf("items[%d]: %w", at, err)
	}
	if metadata.wire != nil || metadata.payloadBase64 != nil {
		stored, err := storedPayload(item.Metadata, item.Payload, metadata.payloadBase64)
		if err != nil {
			return fmt.Errorf("items[%d]: %w", at, err)
		}
		item.Payload = stored
	}
	if delayMs != nil || deliverAt != nil {
		if err := d.delayed.add(at, &item, delayMs, deliverAt); err != nil {
			return fmt.Errorf("items[%d]: %w", at, err)
		}
	}
	d.items = append(d.items, item)
	return nil
}

func badBody(err error) error { return fmt.Errorf("bad body: %w", err) }

// checkPushName checks a text of a push. The document it comes from is valid UTF-8.
func checkPushName(field string, text []byte, limit, at int) error {
	if len(text) > limit {
		return fmt.Errorf("items[%d]: %s is longer than %d bytes", at, field, limit)
	}
	for _, c := range text {
		if c < 0x20 {
			return fmt.Errorf("items[%d]: %s contains a control character", at, field)
		}
	}
	return nil
}

// keep copies text behind what arena holds: one allocation serves many ids. Strings handed out earlier stay valid,
// because a full arena is left to them and a new one begun, twice its size. Its size is limited because whoever keeps
// one of the ids keeps them all.
func keep(arena *strings.Builder, text []byte) string {
	if arena.Cap()-arena.Len() < len(text) {
		size := max(len(text), min(2*arena.Cap(), maxArena))
		*arena = strings.Builder{}
		arena.Grow(size)
	}
	start := arena.Len()
	arena.Write(text)
	return arena.String()[start:]
}

// maxArena holds the ids of a hundred usual messages.
const maxArena = 4 << 10

// internTable remembers names that were seen lately, so that a queue name is not allocated anew for each message. A
// name that meets another in its slot takes the slot.
type internTable struct {
	seed  maphash.Seed
	slots [256]string
}

func (t *internTable) intern(name []byte) string {
	slot := &t.slots[maphash.Bytes(t.seed, name)%uint64(len(t.slots))]
	if *slot != string(name) {
		*slot = string(name)
	}
	return *slot
}
