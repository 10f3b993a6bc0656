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
	"waggle/internal/connector"
	"waggle/internal/inprocess"
	tables "waggle/internal/usertable/store"
)

const (
	dedupNamespace = "waggle-sources"
	storeTimeout   = 30 * time.Second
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
	if _, err := inprocess.Convert([]client.Item{s.item(r)}); err != nil || len(r.Payload) == 0 {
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
	default:
		marker := client.KVPut(dedupNamespace, item.TransactionID, nil).WithTTL(time.Duration(cmp.Or(s.config.DedupWindowDays, 7)) * 24 * time.Hour)
		_, err = s.host.client(s.config.Tenant).Transact(ctx, client.Transaction{Push: []client.Item{item}, KV: []client.KVOp{marker.IfAbsent().OrRollback()}})
	}
	if errors.Is(err, client.ErrPrecondition) || errors.Is(err, client.ErrDuplicate) {
		return false, s.host.env.DB.Settle(ctx) // the original may not have reached the synchronous standbys
	}
	return err == nil, err
}

func isRejection(err error) bool {
	return errors.Is(err, tables.ErrRejected) || errors.Is(err, client.ErrInvalid) || errors.Is(err, client.ErrTooLarge)
}

// storeAll implements connector.Store. A message without any ID is never taken for a duplicate.
func (s *source) storeAll(ctx context.Context, messages []connector.Message) (err error) {
	for _, m := range messages {
		m.Position = cmp.Or(m.Position, uuid.NewString())
		r := s.extract(m)
		if r.Error == "" {
			if _, err = s.store(ctx, r); isRejection(err) {
				r.Error = err.Error()
			}
		}
		if r.Error != "" {
			r.Payload, _ = json.Marshal(map[string][]byte{"base64": m.Body})
			clear(r.Headers)
			_, err = s.store(ctx, r)
		}
		if err != nil {
			return err
		}
	}
	s.report(len(messages), nil)
	return nil
}
