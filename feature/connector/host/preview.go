package host

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/outbox"
	"waggle/feature/outbox/store"
	"waggle/feature/pushitem"
	"waggle/internal/domain/payload"
)

// previewTimeout ends the wait for a transform engine that is unavailable.
const previewTimeout = time.Minute

// Sample is the input of a preview.
type Sample struct {
	// ID is that of a message or an outbox row. An HTTP request has its ID in a header.
	ID string
	// Key and Topic may be empty. A source takes no Topic, and only a Kafka source a Key.
	Key, Topic string
	// Partition is where a destination finds the message.
	Partition string
	// Headers have distinct names.
	Headers map[string]string
	// Body is a request's body, or a payload.
	Body []byte
}

// Outcome says what becomes of a sample, or of one element of a batch.
type Outcome string

// The outcomes that are not failures.
const (
	OutcomeStored    Outcome = "stored"
	OutcomeSent      Outcome = "sent"
	OutcomeFiltered  Outcome = "filtered"
	OutcomeDuplicate Outcome = "duplicate"
	OutcomeAnswered  Outcome = "answered"
)

// The outcomes that are failures. Only an outbox row is failed.
const (
	OutcomeRefused    Outcome = "refused"
	OutcomeDeadLetter Outcome = "dead-letter"
	OutcomeRetried    Outcome = "retried"
	OutcomeFailed     Outcome = "failed"
)

// IsFailure reports whether the message would not get through, although no filter drops it.
func (o Outcome) IsFailure() bool {
	return o == OutcomeRefused || o == OutcomeDeadLetter || o == OutcomeRetried || o == OutcomeFailed
}

// Preview is what a connector makes of a sample. It holds none of the file's secrets.
type Preview struct {
	// Results is empty for a batch without elements.
	Results []Result `json:"results"`
	// Notes say how the preview differs from a broker, and which errors were skipped.
	Notes []string `json:"notes"`
}

// Result is one message of a preview. Fields that do not apply are empty.
type Result struct {
	Outcome Outcome `json:"outcome"`
	// Reason explains an outcome without a message.
	Reason string `json:"reason,omitempty"`
	// Status is the HTTP status of a refusal.
	Status int `json:"status,omitempty"`
	// Queue or Table is where the message is stored, and Address where it is sent.
	Queue   string `json:"queue,omitempty"`
	Table   string `json:"table,omitempty"`
	Address string `json:"address,omitempty"`

	IdempotencyKey string `json:"idempotencyKey,omitempty"`
	Key            string `json:"key,omitempty"`
	Topic          string `json:"topic,omitempty"`
	// Headers join the values of a repeated name with commas.
	Headers map[string]string `json:"headers,omitempty"`
	// Payload is JSON. With an Encoding, it is the JSON form of other bytes.
	Payload  json.RawMessage `json:"payload,omitempty"`
	Encoding string          `json:"encoding,omitempty"`
}

// PreviewSample runs a sample through the code of a connector, without I/O. kind is source, destination or outbox, and
// the file must have that connector. An error says that the sample does not suit it, or that the preview has failed.
func PreviewSample(ctx context.Context, file *connector.File, kind, name string, sample Sample) (*Preview, error) {
	ctx, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()

	core, warnings := observer.New(zap.WarnLevel)
	h := &Host{env: feature.Env{Logger: zap.New(core)}}
	e := &entry{host: h, file: file, name: name, kind: kind, failures: map[*failure]struct{}{}}
	p := &Preview{Results: []Result{}, Notes: []string{}}

	var err error
	switch kind {
	case "source":
		err = p.addSource(ctx, &source{entry: e, config: file.Sources[name]}, sample)
	case "destination":
		err = p.addDestination(ctx, &destination{entry: e, config: file.Destinations[name]}, sample)
	default:
		err = p.addOutbox(ctx, e, sample)
	}
	if err != nil {
		return nil, err
	}

	for _, warning := range warnings.All() {
		p.Notes = append(p.Notes, file.Mask(fmt.Errorf("%s: %v", warning.Message, warning.ContextMap()["error"])))
	}
	for i, result := range p.Results {
		p.Results[i].Reason = file.Mask(errors.New(result.Reason))
	}
	return p, nil
}

// ErrBadSample marks a sample that the connector could never get.
var ErrBadSample = errors.New("the sample does not suit this connector")

func badSample(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrBadSample, fmt.Sprintf(format, args...))
}

func (p *Preview) add(result Result) { p.Results = append(p.Results, result) }

func (p *Preview) addOutbox(ctx context.Context, e *entry, sample Sample) error {
	if sample.Topic == "" {
		return badSample("an outbox row needs --topic")
	}
	if !json.Valid(sample.Body) {
		return badSample("the payload of an outbox row is JSON")
	}

	row := &store.Row{ID: sample.ID, Topic: sample.Topic, Key: sample.Key, ReadAt: time.Now()}
	if len(sample.Body) <= maxMessageBytes { // the relay's query leaves out a larger one
		row.Payload = bytes.TrimSpace(sample.Body)
	}
	if len(sample.Headers) > 0 {
		headers, err := json.Marshal(sample.Headers)
		if err != nil {
			return err
		}
		row.Headers = string(headers)
	}

	relay := &outbox.Relay{Name: e.name, Env: e.host.env, Config: *e.file.Outboxes[e.name]}
	items, err := relay.Preview(ctx, row)
	if errors.Is(err, connector.ErrEngineUnavailable) {
		return err
	}
	if err != nil {
		p.add(Result{Outcome: OutcomeFailed, Reason: err.Error()})
		return nil
	}

	for _, item := range items {
		p.add(storedResult(item))
	}
	return nil
}

// storedResult shows an item as its consumers would get it.
func storedResult(item broker.PushItem) Result {
	m := consumed(item)
	result := Result{
		Outcome: OutcomeStored, Queue: item.Queue, Key: m.Key, Topic: m.Headers[connector.TopicHeader],
		Headers: m.Headers, Payload: m.Data, Encoding: item.Metadata.Encoding().String(),
	}
	delete(result.Headers, connector.TopicHeader)
	return result
}

// consumed returns an item as a pop returns it, without the fields that the database assigns.
func consumed(item broker.PushItem) *client.Message {
	key, _ := item.Metadata.Key()
	m := &client.Message{
		Key: string(key), Headers: map[string]string{}, Wire: pushitem.ClientWire(item.Metadata),
		Data: payload.JSON(item.Metadata.Encoding(), item.Payload),
	}
	for name, value := range item.Metadata.Headers() {
		m.Headers[string(name)] = string(value)
	}
	return m
}

func (s Sample) header() http.Header {
	header := http.Header{}
	for name, value := range s.Headers {
		header.Set(name, value)
	}
	return header
}
