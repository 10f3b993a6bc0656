package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature"
	"waggle/feature/ephemeral"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/switches"
)

const (
	ephemeralFamily family = "ephemeral"

	maxEphemeralName  = 512
	maxEphemeralBatch = 10_000
)

// ephemeralRequest is a request whose queue has been validated.
type ephemeralRequest struct {
	*web.Exchange
	handlers *ephemeralHandlers
	service  *ephemeral.Service
	ctx      context.Context
	name     ephemeral.Name
	body     []byte
	fields   fieldReader
	query    typed
	// forwarded requests come from a peer and are served locally.
	forwarded bool
}

// ephemeralHandlers serves ephemeral queues.
type ephemeralHandlers struct {
	switches     switches.Board
	ephemeral    *ephemeral.Service
	popTimeout   time.Duration
	maxBodyBytes int64
}

func (s *ephemeralHandlers) ephemeralRoutes() []*web.Route {
	at := func(method, path string, handle func(*ephemeralRequest) error) *web.Route {
		r := ephemeralFamily.route("/api/v1/ephemeral/"+path,
			featureMethods{method: func(x *web.Exchange, body []byte) error {
				e := &ephemeralRequest{
					Exchange: x, handlers: s, service: s.ephemeral, ctx: x.Context(), body: body,
					forwarded: x.R.Header.Get(ForwardedHeader) != "",
				}
				if e.read(path != "queues"); e.invalid() != nil {
					return e.invalid()
				}
				if err := e.authorizeQueue(path); err != nil {
					return err
				}
				if err := e.service.Admit(x.Tenant); err != nil {
					return err
				}
				if !e.forwarded {
					e.service.Cluster.AwaitMembers(e.ctx)
				}
				return handle(e)
			}})
		delete(r.Methods, http.MethodHead) // it would lose popped messages, and cannot be forwarded
		return r
	}
	system := ephemeralFamily.route("/api/v1/system/ephemeral", featureMethods{http.MethodGet: s.showEphemeral, http.MethodPost: s.switchEphemeral})
	system.Scoped = false
	return []*web.Route{
		at(http.MethodPost, "push", (*ephemeralRequest).push), at(http.MethodGet, "pop", (*ephemeralRequest).pop), at(http.MethodPost, "ack", (*ephemeralRequest).ack),
		at(http.MethodPost, "configure", (*ephemeralRequest).configure), at(http.MethodPost, "reset", (*ephemeralRequest).reset),
		at(http.MethodDelete, "queue/:queue", (*ephemeralRequest).delete), at(http.MethodGet, "queues", (*ephemeralRequest).list),
		at(http.MethodGet, "queues/:queue/depth", (*ephemeralRequest).depth), system,
	}
}

func (e *ephemeralRequest) read(needsQueue bool) {
	e.fields.object, _ = objectOf(e.body)
	e.query.query = parseQuery(e.R.URL.RawQuery)
	if e.name = (ephemeral.Name{Tenant: e.Tenant, Queue: e.parameter("queue")}); len(e.Names) > 0 {
		e.name.Queue = e.checked("queue", e.Names[0])
	}
	if needsQueue && e.name.Queue == "" {
		e.fields.note(errors.New("queue is required"))
	}
}

// authorizeQueue applies the grants of a durable queue to the ephemeral queue of the same name.
func (e *ephemeralRequest) authorizeQueue(path string) error {
	queue := e.name.Queue
	switch path {
	case "queues": // the list is filtered
		return nil
	case "push":
		return e.Access.Check(grant.ToProduce(queue))
	case "pop", "ack":
		return e.Access.Check(grant.ToConsume(queue, e.parameter("group")))
	case "queues/:queue/depth":
		return e.Access.Check(grant.ToInspect(queue))
	}
	return e.Access.Check(grant.ToManage(queue))
}

// parameter reads a name from the body of a POST, and otherwise from the query string.
func (e *ephemeralRequest) parameter(field string) string {
	if e.R.Method == http.MethodPost {
		return e.checked(field, e.fields.text(field, ""))
	}
	return e.checked(field, e.query.text(field))
}

func (e *ephemeralRequest) checked(field, name string) string {
	if len(name) > maxEphemeralName || checkName(field, name) != nil {
		e.fields.note(fmt.Errorf("%s must be at most %d bytes of UTF-8 without control characters", field, maxEphemeralName))
	}
	return name
}

func (e *ephemeralRequest) invalid() error {
	return ephemeralFamily.invalid("bad_request", cmp.Or(e.fields.err, e.query.err))
}

func (e *ephemeralRequest) respond(status int, value any) error {
	e.Show(status, value, nil)
	return nil
}

// storageError reports a failure to read or write a declaration.
func storageError(code string, err error) error {
	if errors.As(err, new(*feature.Error)) {
		return err
	}
	return feature.Refuse(http.StatusInternalServerError, code, "%v; retry the request", broker.CauseOf(err))
}

func (e *ephemeralRequest) configure() error {
	type response struct {
		Queue   string            `json:"queue"`
		Options ephemeral.Options `json:"options"`
	}
	parse := ephemeral.ParseOptions
	if e.StrictQueen() {
		parse = ephemeral.ParseQueenOptions
	}
	options, err := parse(e.fields.object["options"])
	if e.fields.note(err); err != nil {
		return e.invalid()
	}
	if !e.forwarded {
		err = e.service.Declare(e.ctx, e.name, options)
	}
	if err = cmp.Or(err, e.service.Reload(e.ctx)); err != nil {
		return storageError("ephemeral_configure_failed", err)
	}
	_ = askPeers(e, func(response) {}) // a peer that misses this reloads by itself
	return e.respond(http.StatusCreated, response{e.name.Queue, options})
}

func (e *ephemeralRequest) reset() error {
	type response struct {
		Queue   string `json:"queue"`
		Dropped int64  `json:"dropped"`
	}
	dropped, _ := e.service.Reset(e.name, false)
	err := askPeers(e, func(peer response) { dropped += peer.Dropped })
	e.recordDrop("ephemeral.reset", dropped > 0, audit.Values{"messages": dropped}, err)
	if err != nil {
		return err
	}
	return e.respond(http.StatusOK, response{e.name.Queue, dropped})
}

func (e *ephemeralRequest) delete() (err error) {
	type response struct {
		Queue    string `json:"queue"`
		Deleted  bool   `json:"deleted"`
		Declared bool   `json:"declared"`
	}
	var declared bool
	if !e.forwarded {
		declared, err = e.service.Undeclare(e.ctx, e.name)
	}
	if err = cmp.Or(err, e.service.Reload(e.ctx)); err != nil {
		return storageError("ephemeral_delete_failed", err)
	}
	_, existed := e.service.Reset(e.name, true)
	err = askPeers(e, func(peer response) { existed = existed || peer.Deleted })
	if !declared { // otherwise Undeclare has recorded it
		e.recordDrop("ephemeral.delete", existed, nil, err)
	}
	if err != nil {
		return err
	}
	return e.respond(http.StatusOK, response{e.name.Queue, existed || declared, declared})
}

func (e *ephemeralRequest) list() error {
	listing := ephemeral.Listing{Queues: []ephemeral.Summary{}}
	for _, queue := range e.service.List(e.Tenant).Queues {
		if e.Access.Allows(grant.ToInspect(queue.Queue)) {
			listing.Add(queue)
		}
	}
	if err := askPeers(e, func(peer ephemeral.Listing) { listing.Add(peer.Queues...) }); err != nil {
		return err
	}
	return e.respond(http.StatusOK, listing)
}

func (e *ephemeralRequest) depth() error {
	depth := e.service.Depth(e.name, e.parameter("group"))
	if err := cmp.Or(e.invalid(), askPeers(e, depth.Add)); err != nil {
		return err
	}
	if depth.Tier == "" && !e.forwarded {
		return feature.Refuse(http.StatusNotFound, "ephemeral_queue_not_found", "there is no such ephemeral queue; see `waggle ephemeral list`")
	}
	return e.respond(http.StatusOK, depth)
}

func (s *ephemeralHandlers) showEphemeral(x *web.Exchange, _ []byte) error {
	x.Marshal(s.ephemeral.Status(), nil)
	return nil
}

func (s *ephemeralHandlers) switchEphemeral(x *web.Exchange, body []byte) (err error) {
	switch fields, _ := objectOf(body); string(fields["enabled"]) {
	case "true":
		err = s.switches.Change(x.Context(), 0, switches.EphemeralDisabled)
	case "false":
		err = s.switches.Change(x.Context(), switches.EphemeralDisabled, 0)
	default:
		err = ephemeralFamily.invalidf("bad_request", "enabled (boolean) is required")
	}
	if err != nil {
		return err
	}
	return s.showEphemeral(x, nil)
}
