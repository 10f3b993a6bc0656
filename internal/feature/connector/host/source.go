package host

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/feature/connector"
	"waggle/internal/feature/pushitem"
	tables "waggle/internal/lib/usertable/store"
)

const (
	storeTimeout = 30 * time.Second
	// maxMessageBytes is the limit of an outbox row too. batchBytes ends a transaction.
	maxMessageBytes, batchBytes = 16 << 20, 4 << 20
)

type source struct {
	*entry
	config *connector.Source
	inbox  *tables.Table // nil for a queue
}

// storable replaces a value that does not fit a key column by its hash.
func storable(text string) string {
	if len(text) > 200 || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text)))
	}
	return text
}

// extract keeps only the listed headers, so that no credential is stored. Error is set for a message that no queue can take.
func (s *source) extract(m connector.Message) tables.Received {
	c, decoder := s.config, json.NewDecoder(bytes.NewReader(m.Body))
	var document any
	decoder.UseNumber()
	_ = decoder.Decode(&document) // Convert validates the body
	r := tables.Received{
		Source: s.name, Payload: bytes.TrimSpace(m.Body), Headers: map[string]string{},
		Key:       storable(cmp.Or(m.Header.Get(c.IdempotencyKeyHeader), c.IdempotencyKeyPath.Text(document), m.ID, m.Header.Get("X-Idempotency-Key"), m.Header.Get("X-Message-Id"), m.Position)),
		Aggregate: storable(cmp.Or(c.AggregateIDPath.Text(document), m.Key, m.Header.Get("X-Message-Key"))),
		EventType: storable(cmp.Or(m.Header.Get(c.EventTypeHeader), c.EventTypePath.Text(document))),
	}
	for _, name := range append([]string{"traceparent", "tracestate"}, c.StoreHeaders...) {
		if value := m.Header.Get(name); value != "" {
			r.Headers[name] = value
		}
	}
	if len(r.Payload) > maxMessageBytes {
		r.Error = "the message exceeds 16 MiB"
	} else if _, err := pushitem.Convert([]client.Item{s.item(r)}); err != nil || len(r.Payload) == 0 {
		r.Error = fmt.Sprint("not a valid JSON message: ", cmp.Or(err, errors.New("the body is empty")))
	}
	return r
}

func (s *source) item(r tables.Received) client.Item {
	item := client.Item{Queue: s.config.Queue, TransactionID: s.name + ":" + r.Key, Key: r.Aggregate, Payload: r.Payload, Headers: r.Headers}
	if r.EventType != "" {
		client.WithHeader(connector.TopicHeader, r.EventType)(&item)
	}
	return item
}

// store commits a message and reports whether it is new.
func (s *source) store(ctx context.Context, r tables.Received) (stored bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch item := s.item(r); {
	case s.inbox != nil:
		return s.inbox.Receive(ctx, r)
	case r.Error != "":
		letter := broker.PushItem{Queue: item.Queue, Partition: broker.DefaultPartition, TransactionID: item.TransactionID, Payload: item.Payload}
		return true, s.host.env.Broker.Reject(ctx, cmp.Or(s.config.Tenant, broker.DefaultTenant), letter, "source:"+s.name, r.Error)
	}
	n, err := s.enqueue(ctx, []tables.Received{r})
	return n > 0, err
}

// storeAll implements connector.Store. Valid messages for a queue share transactions. A message without any ID is never taken for a duplicate.
func (s *source) storeAll(ctx context.Context, messages []connector.Message) error {
	for rest := messages; len(rest) > 0; {
		var batch []tables.Received
		for size := 0; len(rest) > 0 && size < batchBytes; rest = rest[1:] {
			m := rest[0]
			m.Position = cmp.Or(m.Position, uuid.NewString())
			if r := s.extract(m); r.Error == "" && s.inbox == nil {
				batch, size = append(batch, r), size+len(r.Payload)
			} else if err := s.storeOrReject(ctx, r, m.Body); err != nil {
				return err
			}
		}
		if err := s.storeBatch(ctx, batch); err != nil {
			return err
		}
	}
	s.report(len(messages), nil)
	return nil
}

func (s *source) storeBatch(ctx context.Context, batch []tables.Received) error {
	if len(batch) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := s.enqueue(ctx, batch)
	return err
}

// storeOrReject turns a message that cannot be stored into a dead letter or a dead inbox row, with its bytes in base64.
func (s *source) storeOrReject(ctx context.Context, r tables.Received, body []byte) (err error) {
	if r.Error == "" {
		if _, err = s.store(ctx, r); !errors.Is(err, tables.ErrRejected) {
			return err
		}
		r.Error = err.Error()
	}
	r.Payload, _ = json.Marshal(map[string][]byte{"base64": body})
	clear(r.Headers)
	_, err = s.store(ctx, r)
	return err
}
