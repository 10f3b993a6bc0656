package host

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/inbound"
	"waggle/feature/spool"
	tables "waggle/internal/storage/usertable/store"
)

// errStarting makes the spool take the message of a broker that has not reached its database.
var errStarting = fault.Cause{Reason: fault.DatabaseUnreachable}

// Spooling is a Host whose HTTP sources fall back to the spool. They deduplicate when the spool is replayed.
type Spooling struct {
	*Host
	// Spool must have been opened with the sections that SpoolSections returns.
	Spool *spool.Spool
}

// SpoolSections returns the sections of the spool that the file's HTTP sources need. file may be nil.
func SpoolSections(file *connector.File) []string {
	if file == nil {
		return nil
	}

	var sections []string
	for name, config := range file.Sources {
		if config.Type == "http" {
			sections = append(sections, sectionOf(name, config))
		}
	}
	return sections
}

// sectionOf gives a source with an inbox table its own section, so that a failure of the table holds up no other.
func sectionOf(name string, config *connector.Source) string {
	if config.Consumption == "pull" {
		return "inbox-" + name
	}
	return "shared"
}

// NewSpoolOnly returns the HTTP sources of a broker that has not reached its database. They spool every message.
// Only Accept and Reload may be called. file may be nil. hasKey says that the broker has an encryption key.
func NewSpoolOnly(file *connector.File, spool *spool.Spool, logger *zap.Logger, hasKey bool) Spooling {
	h := &Host{env: feature.Env{Logger: logger}, hasKey: hasKey}
	first := h.newSet(file)
	first.addConnectors(context.Background(), nil) // without a database, no table is opened
	h.current.Store(first)
	return Spooling{Host: h, Spool: spool}
}

// Accept serves a request to an HTTP source.
func (h Spooling) Accept(ctx context.Context, request inbound.Request) (inbound.Reply, error) {
	return h.serve(ctx, request, h.storeOrSpool)
}

// storeOrSpool spools all arrivals of a request, even if some have been stored. Replay drops those as duplicates.
func (h Spooling) storeOrSpool(ctx context.Context, s *source, arrivals []arrival) (inbound.Counts, error) {
	var buffered, stored inbound.Counts
	messages := make([]broker.Accepted, len(arrivals))
	for i, received := range arrivals {
		message, err := h.toSpooled(s, received)
		if err != nil {
			return inbound.Counts{}, err
		}

		messages[i] = message
		if received.Error == "" {
			buffered.Buffered++
		} else {
			buffered.Rejected++
		}
	}

	queue := s.config.Queue
	if s.config.Consumption == "pull" {
		queue = ""
	}

	section := sectionOf(s.name, s.config)
	spooled, err := h.Spool.Offer(ctx, section, queue, messages, func(ctx context.Context) (err error) {
		if h.env.Broker == nil {
			return errStarting
		}
		stored, err = s.storeRequest(ctx, arrivals)
		return err
	})
	if spooled {
		return buffered, nil
	}
	return stored, err
}

// envelope is a stored format: the metadata field of a spooled message. The transaction ID is the idempotency key.
type envelope struct {
	Aggregate string            `json:"aggregate,omitempty"`
	EventType string            `json:"eventType,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	// Exact and Metadata are set by a source that takes any payload.
	Exact    bool             `json:"exact,omitempty"`
	Metadata segment.Metadata `json:"metadata,omitempty"`
	// Error is set for a dead letter, whose payload is the received body.
	Error string `json:"error,omitempty"`
	// CorrelationID is set by a source with an inbox table, if the request has one.
	CorrelationID string `json:"correlationId,omitempty"`
}

// toSpooled returns the message as the spool stores it. It fails if the source's queue is known to refuse it.
func (h Spooling) toSpooled(s *source, received arrival) (broker.Accepted, error) {
	switch {
	case received.Error != "":
		received = arrival{Received: received.Received, origin: received.origin}
		received.Payload = received.origin.Body
	case s.config.Consumption != "pull":
		item, err := s.pushItem(received)
		if err != nil {
			return broker.Accepted{}, err
		}
		if err := h.Spool.Precheck(s.tenant(), &item); err != nil {
			return broker.Accepted{}, err
		}
	}

	metadata, err := json.Marshal(envelope{
		Aggregate: received.Aggregate, EventType: received.EventType, Headers: received.Headers,
		Exact: received.exact, Metadata: received.metadata, Error: received.Error,
		CorrelationID: received.CorrelationID,
	})
	item := broker.PushItem{Queue: s.name, TransactionID: received.Key, Metadata: metadata, Payload: received.Payload}
	return broker.Accepted{PushItem: item, Tenant: s.tenant()}, err
}

func fromSpooled(message broker.Accepted) (arrival, error) {
	fields := envelope{Headers: map[string]string{}}
	err := json.Unmarshal(message.Metadata, &fields)
	received := tables.Received{
		Source: message.Queue, Key: message.TransactionID, Payload: message.Payload,
		Aggregate: fields.Aggregate, EventType: fields.EventType, Headers: fields.Headers, Error: fields.Error,
		CorrelationID: fields.CorrelationID,
	}
	origin := connector.Message{Body: message.Payload}
	return arrival{Received: received, exact: fields.Exact, metadata: fields.Metadata, origin: origin}, err
}

// Replay stores spooled messages through their sources. It implements spool.Sink.
func (h *Host) Replay(ctx context.Context, messages []broker.Accepted) error {
	bySource := map[*source][]arrival{}
	for _, message := range messages {
		s, err := h.sourceOf(message.Tenant, message.Queue)
		if err != nil {
			return err
		}
		received, err := fromSpooled(message)
		if err != nil {
			return err
		}
		received.spooled = true
		bySource[s] = append(bySource[s], received)
	}

	for s, received := range bySource {
		// A message that an inbox cannot hold becomes a dead row, because its sender cannot be told any more.
		if _, err := s.storeInOrder(ctx, received, true); err != nil {
			s.report(0, err)
			return err
		}
	}
	return nil
}

// sourceOf refuses a source that has been removed, or given to another tenant, since it spooled a message.
func (h *Host) sourceOf(tenant uuid.UUID, name string) (*source, error) {
	s := h.spoolingSource(tenant, name)
	if s == nil {
		const format = "the connectors file has no such source for tenant %s; add it again and restart the broker"
		return nil, fault.Cause{Reason: fault.InvalidName, Detail: fmt.Sprintf(format, tenant)}
	}
	return s, nil
}

func (s *source) tenant() uuid.UUID { return cmp.Or(s.config.Tenant, broker.DefaultTenant) }
