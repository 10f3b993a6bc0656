package api

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/connector/inbound"
	"waggle/internal/domain/audit"
	"waggle/internal/lib/budget"
)

const (
	connectorFamily family = "connectors"

	// inboundMemory bounds the bytes that requests to HTTP sources hold together.
	inboundMemory = 256 << 20
	// defaultInboundBytes is the body limit of Connectors that are not sourceConnectors.
	defaultInboundBytes = 1 << 20
)

// Connectors are a broker's outboxes, sources and destinations.
type Connectors interface {
	List(ctx context.Context) client.Connectors
	Failed(ctx context.Context, outbox string) ([]client.FailedOutboxRow, error)
	Retry(ctx context.Context, outbox, id string) (int64, error)
	// Receive authenticates and stores a request to an HTTP source, and reports whether its message is new.
	Receive(ctx context.Context, source string, header http.Header, body []byte) (bool, error)
}

// sourceConnectors are Connectors whose HTTP sources have limits of their own, and more outcomes than Receive.
type sourceConnectors interface {
	// BodyLimit returns the size limit of a source's requests, or refuses an unknown source.
	BodyLimit(source string) (int64, error)
	// Accept authenticates and stores a request.
	Accept(ctx context.Context, request inbound.Request) (inbound.Reply, error)
}

// basicSources makes sourceConnectors of any Connectors.
type basicSources struct{ Connectors }

// BodyLimit implements sourceConnectors.
func (basicSources) BodyLimit(string) (int64, error) { return defaultInboundBytes, nil }

// Accept implements sourceConnectors.
func (b basicSources) Accept(ctx context.Context, request inbound.Request) (inbound.Reply, error) {
	stored, err := b.Receive(ctx, request.Source, request.Header, request.Body)
	if stored {
		return inbound.Reply{Status: inbound.Stored}, err
	}
	return inbound.Reply{Status: inbound.Duplicate}, err
}

func (s *Server) connectorRoutes() []*route {
	routes := []*route{
		connectorFamily.route("/api/v1/cluster/connectors", featureMethods{http.MethodGet: func(x *exchange, _ []byte) error {
			return x.result(s.parts.Connectors.List(x.r.Context()), nil)
		}}),
		connectorFamily.route("/api/v1/system/outboxes/:name/failed", featureMethods{http.MethodGet: func(x *exchange, _ []byte) error {
			return x.result(s.parts.Connectors.Failed(x.r.Context(), x.names[0]))
		}}),
		connectorFamily.route("/api/v1/system/outboxes/:name/retry", featureMethods{http.MethodPost: s.retryOutbox}),
		connectorFamily.route("/api/v1/system/outboxes/:name/replay", featureMethods{http.MethodPost: s.replayOutbox}),
		{pattern: "/inbox/:source", neutral: true, methods: map[string]handler{http.MethodPost: s.receive}},
	}
	for _, r := range routes {
		r.scoped = false
	}
	return routes
}

func (x *exchange) result(value any, err error) error {
	if err == nil {
		x.marshal(value, nil)
	}
	return err
}

func (s *Server) retryOutbox(x *exchange, _ []byte) error {
	id := parseQuery(x.r.URL.RawQuery).loose("id")
	if err := checkName("id", id); err != nil {
		return connectorFamily.invalid("bad_name", err)
	}
	retried, err := s.parts.Connectors.Retry(x.r.Context(), x.names[0], id)
	x.recordOutbox("outbox.retry", retried, audit.Values{"id": id}, err)
	return x.result(map[string]int64{"retried": retried}, err)
}

func (s *Server) receive(x *exchange) {
	reply, err := s.accept(x)
	limited, isLimited := errors.AsType[*inbound.RateLimited](err)
	switch {
	case isLimited:
		x.w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(limited.Wait.Seconds()))))
		x.show(http.StatusTooManyRequests, &feature.Error{Code: "rate_limited", Detail: limited.Error()}, nil)
	case err != nil:
		connectorFamily.fail(x, err)
	case reply.Plain:
		x.w.Header().Set("X-Content-Type-Options", "nosniff") // the text comes from the request
		x.text(reply.HTTPStatus(), reply.Text)
	default:
		x.show(reply.HTTPStatus(), reply, nil)
	}
}

// accept does not use the shared body memory, which an unauthenticated sender could otherwise occupy.
func (s *Server) accept(x *exchange) (inbound.Reply, error) {
	sources, ok := s.parts.Connectors.(sourceConnectors)
	if !ok {
		sources = basicSources{s.parts.Connectors}
	}

	name := x.names[0]
	limit, err := sources.BodyLimit(name)
	if err != nil {
		return inbound.Reply{}, err
	}

	lease, err := s.inbound.Lease(name)
	if err != nil {
		return inbound.Reply{}, err
	}
	defer lease.Release()

	body, err := x.readInbound(lease, limit)
	if err != nil {
		return inbound.Reply{}, err
	}
	request := inbound.Request{Source: name, Header: sentHeaders(x.r), Body: body, Lease: lease}
	return sources.Accept(x.r.Context(), request)
}

// sentHeaders restores the headers that Go's server moves into fields, so that a source's settings can name them.
func sentHeaders(r *http.Request) http.Header {
	header := r.Header.Clone()
	if r.Host != "" {
		header.Set("Host", r.Host)
	}
	for _, coding := range r.TransferEncoding {
		header.Add("Transfer-Encoding", coding)
	}
	return header
}

// readInbound returns the body as it was sent, or a refusal.
func (x *exchange) readInbound(lease *inbound.Lease, limit int64) ([]byte, error) {
	size := limit
	if x.r.ContentLength >= 0 {
		size = min(limit, x.r.ContentLength)
	}

	interrupt := func() { _ = http.NewResponseController(x.w).SetReadDeadline(time.Now()) }
	upload := lease.Upload(http.MaxBytesReader(x.w, x.r.Body, limit), interrupt)
	body, err := lease.Read(upload, size)
	if errors.Is(err, budget.ErrEvicted) {
		x.w.Header()["Connection"] = closing
		return nil, inbound.ErrBusy
	}
	if err == nil || errors.Is(err, inbound.ErrBusy) {
		return body, err
	}

	const format = "the body is incomplete or exceeds %d bytes, which is the source's maxBodyBytes"
	return nil, feature.Refuse(http.StatusRequestEntityTooLarge, "payload_too_large", format, limit)
}
