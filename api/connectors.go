package api

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strconv"
	"time"

	"waggle/api/internal/web"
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
)

// Connectors are a broker's outboxes, sources and destinations. With a spool, the HTTP sources fall back to it.
type Connectors interface {
	List(ctx context.Context) client.Connectors
	Failed(ctx context.Context, outbox string) ([]client.FailedOutboxRow, error)
	Retry(ctx context.Context, outbox, id string) (int64, error)
	// ReplayOutbox does one part of a replay. Its result has a cursor if more remains.
	ReplayOutbox(ctx context.Context, outbox string, replay client.OutboxReplay) (client.OutboxReplayResult, error)
	// BodyLimit returns the size limit of an HTTP source's requests, or refuses an unknown source.
	BodyLimit(source string) (int64, error)
	// Accept authenticates and stores a request to an HTTP source.
	Accept(ctx context.Context, request inbound.Request) (inbound.Reply, error)
}

// connectorHandlers serves HTTP sources and manages outboxes.
type connectorHandlers struct {
	connectors Connectors
	inbound    *inbound.Memory
}

func (s *connectorHandlers) connectorRoutes() []*web.Route {
	routes := []*web.Route{
		connectorFamily.route("/api/v1/cluster/connectors",
			featureMethods{http.MethodGet: func(x *web.Exchange, _ []byte) error {
				return answerResult(x, s.connectors.List(x.Context()), nil)
			}}),
		connectorFamily.route("/api/v1/system/outboxes/:name/failed",
			featureMethods{http.MethodGet: func(x *web.Exchange, _ []byte) error {
				rows, err := s.connectors.Failed(x.Context(), x.Names[0])
				return answerResult(x, rows, err)
			}}),
		connectorFamily.route("/api/v1/system/outboxes/:name/retry", featureMethods{http.MethodPost: s.retryOutbox}),
		connectorFamily.route("/api/v1/system/outboxes/:name/replay", featureMethods{http.MethodPost: s.replayOutbox}),
		{Pattern: "/inbox/:source", Neutral: true, Methods: map[string]web.Handler{http.MethodPost: s.receive}},
	}
	for _, r := range routes {
		r.Scoped = false
	}
	return routes
}

func answerResult(x *web.Exchange, value any, err error) error {
	if err == nil {
		x.Marshal(value, nil)
	}
	return err
}

func (s *connectorHandlers) retryOutbox(x *web.Exchange, _ []byte) error {
	id := parseQuery(x.R.URL.RawQuery).loose("id")
	if err := checkName("id", id); err != nil {
		return connectorFamily.invalid("bad_name", err)
	}
	retried, err := s.connectors.Retry(x.Context(), x.Names[0], id)
	recordOutbox(x, "outbox.retry", retried, audit.Values{"id": id}, err)
	return answerResult(x, map[string]int64{"retried": retried}, err)
}

func (s *connectorHandlers) receive(x *web.Exchange) {
	reply, err := s.accept(x)
	limited, isLimited := errors.AsType[*inbound.RateLimited](err)
	switch {
	case isLimited:
		x.W.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(limited.Wait.Seconds()))))
		x.Show(http.StatusTooManyRequests, &feature.Error{Code: "rate_limited", Detail: limited.Error()}, nil)
	case err != nil:
		connectorFamily.fail(x, err)
	case reply.Plain:
		x.W.Header().Set("X-Content-Type-Options", "nosniff") // the text comes from the request
		x.Text(reply.HTTPStatus(), reply.Text)
	default:
		x.Show(reply.HTTPStatus(), reply, nil)
	}
}

// accept does not use the shared body memory, which an unauthenticated sender could otherwise occupy.
func (s *connectorHandlers) accept(x *web.Exchange) (inbound.Reply, error) {
	name := x.Names[0]
	limit, err := s.connectors.BodyLimit(name)
	if err != nil {
		return inbound.Reply{}, err
	}

	lease, err := s.inbound.Lease(name)
	if err != nil {
		return inbound.Reply{}, err
	}
	defer lease.Release()

	body, err := readInbound(x, lease, limit)
	if err != nil {
		return inbound.Reply{}, err
	}
	request := inbound.Request{Source: name, Header: sentHeaders(x.R), Body: body, Lease: lease}
	return s.connectors.Accept(x.Context(), request)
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
func readInbound(x *web.Exchange, lease *inbound.Lease, limit int64) ([]byte, error) {
	size := limit
	if x.R.ContentLength >= 0 {
		size = min(limit, x.R.ContentLength)
	}

	interrupt := func() { _ = http.NewResponseController(x.W).SetReadDeadline(time.Now()) }
	upload := lease.Upload(http.MaxBytesReader(x.W, x.R.Body, limit), interrupt)
	body, err := lease.Read(upload, size)
	if errors.Is(err, budget.ErrEvicted) {
		x.W.Header()["Connection"] = web.Closing
		return nil, inbound.ErrBusy
	}
	if err == nil || errors.Is(err, inbound.ErrBusy) {
		return body, err
	}

	const format = "the body is incomplete or exceeds %d bytes, which is the source's maxBodyBytes"
	return nil, feature.Refuse(http.StatusRequestEntityTooLarge, "payload_too_large", format, limit)
}
