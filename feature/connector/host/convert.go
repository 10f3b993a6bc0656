package host

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/feature"
	"waggle/feature/connector"
	"waggle/feature/connector/inbound"
	"waggle/feature/connector/webhook"
	"waggle/internal/lib/jsonscan"
)

const (
	// maxSplitBytes bounds the messages of one batch together. Each has a copy of the stored headers.
	maxSplitBytes = 64 << 20
	// maxConvertTime bounds the transforms of one HTTP request. It includes waiting, so it is not the sender's fault.
	maxConvertTime = 30 * time.Second
	// arrivalBytes is about what an element takes until it is stored, apart from its payload and headers.
	arrivalBytes = 2 << 10
)

var errSlowTransforms = fmt.Errorf(
	"a request's transforms took over %v; add processors, or have the sender use smaller batches", maxConvertTime,
)

// convert turns a message of another broker into what the source stores. It uses no database and no network. An arrival
// is skipped, has an Error and becomes a dead letter, or is a message. An error is not the message's fault.
func (s *source) convert(ctx context.Context, m connector.Message) ([]arrival, error) {
	if !s.config.Filter.Passes(m.Header) {
		return []arrival{{skipped: true}}, nil
	}

	arrivals, err := s.split(ctx, m, nil)
	if refusal, refused := errors.AsType[*feature.Error](err); refused {
		whole := s.extract(m)
		whole.Error, whole.origin = refusal.Detail, m
		return []arrival{whole}, nil
	}
	return arrivals, err
}

// convertRequest is convert for an authenticated HTTP request. A *feature.Error is the refusal that the sender gets.
func (s *source) convertRequest(ctx context.Context, request inbound.Request) ([]arrival, error) {
	if !s.config.Filter.Passes(request.Header) {
		return []arrival{{skipped: true}}, nil
	}

	request, err := s.decompress(request)
	if err != nil {
		return nil, err
	}

	m, err := s.messageOf(request)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, maxConvertTime, errSlowTransforms)
	defer cancel()
	arrivals, err := s.split(ctx, m, request.Lease)
	if err != nil {
		return nil, err
	}
	if err := s.requireUsable(arrivals); err != nil {
		return nil, err
	}
	return arrivals, nil
}

func badMessage(detail string) error {
	return feature.Refuse(http.StatusBadRequest, "bad_message", "%s", detail)
}

func payloadTooLarge(format string, args ...any) error {
	return feature.Refuse(http.StatusRequestEntityTooLarge, "payload_too_large", format, args...)
}

// decompress returns the request as it would be without gzip.
func (s *source) decompress(request inbound.Request) (inbound.Request, error) {
	takesAny := s.config.Payloads == "any"
	if !takesAny && inbound.EncodingOf(request.Header) == inbound.Unsupported && jsonscan.Check(request.Body) != nil {
		const status = http.StatusUnsupportedMediaType
		return request, feature.Refuse(status, "unsupported_encoding", inbound.UnsupportedEncoding)
	}

	isEncoding := func(name string) bool { return strings.EqualFold(name, "Content-Encoding") }
	staysCompressed := takesAny && slices.ContainsFunc(s.config.StoreHeaders, isEncoding)
	if staysCompressed || !request.IsCompressed() {
		return request, nil
	}

	body, err := request.Inflate(s.config.BodyLimit())
	switch {
	case errors.Is(err, inbound.ErrTooLarge):
		const format = "the decompressed body exceeds %d bytes; send less, or raise the source's maxBodyBytes"
		return request, payloadTooLarge(format, s.config.BodyLimit())
	case errors.Is(err, inbound.ErrBusy):
		return request, err
	case err != nil:
		return request, badMessage("the body is not valid gzip: " + err.Error())
	}

	request.Body = body
	request.Header = request.Header.Clone()
	request.Header.Del("Content-Encoding")
	return request, nil
}

// messageOf returns the message of a decompressed request. A form becomes JSON.
func (s *source) messageOf(request inbound.Request) (m connector.Message, err error) {
	m = connector.Message{Header: request.Header, Body: request.Body}
	m.ContentType = m.Header.Get(contentTypeHeader)
	m.ID = webhook.DefaultID(s.config.Auth, m.Header)
	if m.ID == "" {
		m.ID = webhook.BodyID(s.config.Auth, m.Header, m.Body)
	}
	if s.config.Payloads == "any" || !inbound.IsForm(m.ContentType, m.Body) {
		return m, nil
	}

	done, err := request.Lease.AwaitDecoding(len(m.Body))
	if err != nil {
		return m, err
	}
	defer done()

	m.Body, err = inbound.FormToJSON(m.Body)
	if err != nil {
		return m, badMessage("not a valid form: " + err.Error())
	}
	if len(m.Body) > s.messageLimit() { // escapes make it longer
		return m, badMessage(s.tooLarge())
	}
	if err := request.Lease.Take(int64(len(m.Body))); err != nil {
		return m, err
	}

	m.ContentType = "application/json"
	m.Header = m.Header.Clone()
	m.Header.Set(contentTypeHeader, m.ContentType) // it may be among the stored headers
	return m, nil
}

// arrivalOf returns what the source makes of one message or element. An error is not the message's fault.
func (s *source) arrivalOf(ctx context.Context, m connector.Message) (arrival, error) {
	r, err := s.transformed(ctx, s.extract(m), m)
	r.origin = m
	return r, err
}

// split returns an arrival for each element of a batch, or one for a source without splitPath. A *feature.Error says
// why the body is no batch that the source can take. lease may be nil.
func (s *source) split(ctx context.Context, m connector.Message, lease *inbound.Lease) ([]arrival, error) {
	if s.config.SplitPath == nil {
		r, err := s.arrivalOf(ctx, m)
		return []arrival{r}, err
	}

	body := m.Body
	elements, err := s.elementsOf(body, lease)
	if err != nil {
		return nil, err
	}

	var arrivals []arrival
	seen := map[[sha256.Size]byte]int{}
	size := 0
	for _, element := range elements {
		digest := sha256.Sum256(element)
		seen[digest]++
		m.Body, m.Element = element, fmt.Sprintf("%x-%d", digest[:16], seen[digest])

		r, err := s.arrivalOf(ctx, m)
		if err != nil {
			return nil, err
		}
		arrivals = append(arrivals, r)

		size += r.size()
		if size > maxSplitBytes {
			return nil, payloadTooLarge("the batch's messages and headers exceed 64 MiB; send smaller batches")
		}
	}

	// Only now, so that a batch that can never be stored gets 413 and not 429. The elements are part of the body.
	if err := lease.Take(int64(max(0, size-len(body)))); err != nil {
		return nil, err
	}
	return arrivals, nil
}

// elementsOf cuts a batch into its elements, and takes the memory for their arrivals.
func (s *source) elementsOf(body []byte, lease *inbound.Lease) ([][]byte, error) {
	if len(body) > s.messageLimit() {
		return nil, payloadTooLarge("%s", s.tooLarge())
	}

	done, err := lease.AwaitDecoding(len(body))
	if err != nil {
		return nil, err
	}
	defer done()

	elements, err := s.config.SplitPath.Split(body)
	switch {
	case errors.Is(err, connector.ErrBatchTooLarge):
		return nil, payloadTooLarge("%v", err)
	case err != nil:
		return nil, badMessage(err.Error())
	}
	return elements, lease.Take(int64(len(elements)) * arrivalBytes)
}

// keyOf returns a message's idempotency key, or "".
//
// The elements of a batch share its headers and its ID. So an element's own key comes first, and a shared key is
// combined with what tells the element from the others. That is its content, because a position would not tell it from
// a new element of another batch with the same ID.
func (s *source) keyOf(m connector.Message, document connector.Document) string {
	configured := m.Header.Get(s.config.IdempotencyKeyHeader)
	own := s.config.IdempotencyKeyPath.Text(document)
	fallback := cmp.Or(m.ID, m.Header.Get("X-Idempotency-Key"), m.Header.Get("X-Message-Id"), m.Position)
	if m.Element == "" {
		return cmp.Or(configured, own, fallback)
	}

	shared := cmp.Or(configured, fallback)
	if own != "" || shared == "" {
		return own
	}
	return shared + "#" + m.Element
}

// requireUsable refuses a request of which nothing can be stored, so that its sender learns the cause. Otherwise its
// bad elements become dead letters.
func (s *source) requireUsable(arrivals []arrival) error {
	usable := len(arrivals) == 0
	for i := range arrivals {
		r := &arrivals[i]
		if r.Key == "" && !r.skipped {
			const detail = "the message has no idempotency key; send the configured field or an Idempotency-Key header"
			r.Error, r.keepDead = cmp.Or(r.Error, detail), false
			r.Key = "#" + r.origin.Element // of its dead letter
		}
		usable = usable || r.Error == "" || r.skipped || r.keepDead
	}
	if usable {
		return nil
	}

	detail := arrivals[0].Error
	if s.config.SplitPath != nil {
		detail = "no element of the batch can be stored; the first: " + detail
	}
	if arrivals[0].transformFailed {
		return feature.Refuse(http.StatusUnprocessableEntity, "transform_failed", "%s", detail)
	}
	return badMessage(detail)
}

// messageLimit returns the size of the largest message that the source stores.
func (s *source) messageLimit() int { return max(maxMessageBytes, int(s.config.MaxBodyBytes)) }

func (s *source) tooLarge() string {
	return fmt.Sprint("the message exceeds ", connector.ByteSize(s.messageLimit()))
}

// size returns about how many bytes are stored for the message.
func (r arrival) size() int {
	size := len(r.Payload) + len(r.Key) + len(r.Aggregate) + len(r.EventType)
	for name, value := range r.Headers {
		size += len(name) + len(value)
	}
	return size
}
