package host

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/connector"
	"waggle/internal/lib/retry"
	tables "waggle/internal/storage/usertable/store"
)

const (
	storeTimeout = 30 * time.Second
	// maxMessageBytes is the limit of an outbox row too, and maxBodyBytes can raise it. batchBytes ends a transaction.
	maxMessageBytes, batchBytes = 16 << 20, 4 << 20
)

var storeBackoff = retry.Policy{Initial: 100 * time.Millisecond, Max: 5 * time.Second, Jitter: 0.2}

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

// extract keeps only the listed headers, so that no credential is stored. Error is set for a message that no
// queue can take.
func (s *source) extract(m connector.Message) arrival { return s.extractAs(m, m) }

// extractAs takes the keys and headers from m, and the payload from stored.
func (s *source) extractAs(m, stored connector.Message) arrival {
	c, document := s.config, s.documentOf(m.Body)
	r := arrival{Received: tables.Received{
		Source: s.name, Payload: bytes.TrimSpace(stored.Body), Headers: map[string]string{},
		Key:       storable(s.keyOf(m, document)),
		Aggregate: storable(cmp.Or(c.AggregateIDPath.Text(document), m.Key, m.Header.Get("X-Message-Key"))),
		EventType: storable(cmp.Or(m.Header.Get(c.EventTypeHeader), c.EventTypePath.Text(document))),
	}}
	if c.Consumption == "pull" {
		r.CorrelationID = tables.CorrelationID(m.Header.Get(tables.CorrelationHeader))
	}
	for _, name := range append([]string{"traceparent", "tracestate"}, c.StoreHeaders...) {
		if value := m.Header.Get(name); value != "" {
			r.Headers[name] = value
		}
	}
	if c.Payloads == "any" {
		s.keepExactly(&r, stored, c.AggregateIDPath.Text(document) != "")
	}

	r.Error = s.refusal(r)
	return r
}

// documentOf returns what the source's paths search. It spares a source without paths the check of the body.
func (s *source) documentOf(body []byte) connector.Document {
	c, none := s.config, connector.Path{}
	if c.IdempotencyKeyPath == none && c.AggregateIDPath == none && c.EventTypePath == none {
		return nil
	}
	return connector.DocumentOf(body)
}

// refusal says why no queue can take a message, or is empty.
func (s *source) refusal(r arrival) string {
	if len(r.Payload) > s.messageLimit() {
		return s.tooLarge()
	}

	_, err := s.pushItem(r)
	switch {
	case r.exact && err != nil:
		return fmt.Sprint("not a valid message: ", err)
	case !r.exact && (err != nil || len(r.Payload) == 0):
		return fmt.Sprint("not a valid JSON message: ", cmp.Or(err, errors.New("the body is empty")))
	}
	return ""
}

func (s *source) item(r arrival) client.Item {
	item := client.Item{
		Queue: s.config.Queue, TransactionID: s.name + ":" + r.Key,
		Key: r.Aggregate, Payload: r.Payload, Headers: r.Headers,
	}
	if r.EventType != "" {
		client.WithHeader(connector.TopicHeader, r.EventType)(&item)
	}
	return item
}

// store commits a message and reports whether it is new.
func (s *source) store(ctx context.Context, r arrival) (stored bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	switch {
	case s.inbox != nil:
		return s.inbox.Receive(ctx, r.row())
	case r.Error != "":
		return true, s.storeDeadLetter(ctx, r)
	}
	n, err := s.enqueue(ctx, []arrival{r})
	return n > 0, err
}

// run consumes from the other broker until the context ends.
func (s *source) run(ctx context.Context) {
	problem := s.newFailure()
	defer problem.clear()
	s.config.OnProblem = func(err error) {
		if err == nil {
			problem.clear()
			return
		}
		problem.set(err)
	}

	consume := s.file.Drivers[s.config.Type].Consume
	s.restart.supervise(ctx, func(ctx context.Context, ready func()) error {
		return consume(ctx, s.config, func(ctx context.Context, messages []connector.Message) error {
			ready()
			return s.storeAll(ctx, messages)
		})
	})
}

// storeAll implements connector.Store. Valid messages for a queue share transactions.
func (s *source) storeAll(ctx context.Context, messages []connector.Message) error {
	var batch []arrival
	size := 0
	for _, m := range messages {
		// A message without any ID gets a random one: its retries are duplicates, and no other message is.
		m.Position = cmp.Or(m.Position, uuid.NewString())
		arrivals, err := s.convertPatiently(ctx, m)
		if err != nil {
			return err
		}

		for _, r := range arrivals {
			switch {
			case r.skipped:
				s.reportFiltered(1)
			case r.Error != "" || s.inbox != nil:
				err = s.storeOrReject(ctx, r, r.origin)
			default:
				batch = append(batch, r)
				size += len(r.Payload)
			}

			if size >= batchBytes || len(batch) == batchMessages {
				err = s.storeBatch(ctx, batch)
				batch, size = nil, 0
			}
			if err != nil {
				return err
			}
		}
	}
	return s.storeBatch(ctx, batch)
}

// convertPatiently repeats convert until it succeeds or the context ends.
func (s *source) convertPatiently(ctx context.Context, m connector.Message) ([]arrival, error) {
	arrivals, err := s.convert(ctx, m)
	if err == nil {
		return arrivals, nil
	}

	err = s.persist(ctx, func(context.Context) (err error) {
		arrivals, err = s.convert(ctx, m) // a batch may take longer than a write
		return err
	})
	return arrivals, err
}

func (s *source) storeBatch(ctx context.Context, batch []arrival) error {
	if len(batch) == 0 {
		return nil
	}
	return s.persist(ctx, func(ctx context.Context) error {
		stored, err := s.enqueue(ctx, batch)
		if err != nil {
			return err
		}

		s.report(stored, nil)
		s.reportDuplicates(len(batch) - stored)
		return nil
	})
}

// storeOrReject commits one message, or else its dead letter.
func (s *source) storeOrReject(ctx context.Context, r arrival, m connector.Message) error {
	return s.persist(ctx, func(ctx context.Context) error {
		if r.Error != "" {
			return s.reject(ctx, r, m)
		}

		stored, err := s.store(ctx, r)
		switch {
		case errors.Is(err, tables.ErrRejected):
			r.Error = err.Error()
			return s.reject(ctx, r, m)
		case err != nil:
			return err
		case stored:
			s.report(1, nil)
		default:
			s.reportDuplicates(1)
		}
		return nil
	})
}

// persist repeats a write until it succeeds or the context ends, and shows its error in the status meanwhile. A write
// that failed may have committed, so it must be idempotent.
func (s *source) persist(ctx context.Context, write func(context.Context) error) error {
	failed := s.newFailure()
	defer failed.clear()

	delays := storeBackoff.Start()
	for {
		limited, cancel := context.WithTimeout(ctx, storeTimeout)
		err := write(limited)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		failed.set(fmt.Errorf("cannot store a message, and will retry: %w", err))
		if err := delays.Wait(ctx); err != nil {
			return err
		}
	}
}
