package sqs

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/api/auth"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/browser"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
)

var (
	errDraining = protocol.ServiceUnavailable.Errorf("this broker is stopping; retry the request")
	errMemory   = protocol.ServiceUnavailable.Errorf("too many large requests are in progress; retry the request")
	errTooLarge = protocol.InvalidParameterValue.Errorf(
		"the request is larger than %d bytes; a message or batch may have 1048576", protocol.MaxRequestBytes,
	)
	errMethod = protocol.InvalidAction.Errorf("the HTTP method is not supported; use POST")
	errHost   = protocol.AccessDenied.Errorf(
		"the host name in the request is not allowed; add it to the broker's --allowed-hosts (WAGGLE_ALLOWED_HOSTS)",
	)
	errRevoked  = protocol.InvalidClientTokenID.Errorf("the API key was revoked or has expired; use a valid one")
	errLongHost = protocol.InvalidParameterValue.Errorf(
		"the Host header is longer than %d bytes; send the host name and port of the endpoint", maxHostBytes,
	)
	errOrigin = protocol.AccessDenied.Errorf("request from a browser rejected; " +
		"add the page's origin to the broker's --allowed-origins (WAGGLE_ALLOWED_ORIGINS)")
)

// exchange is one request and its response.
type exchange struct {
	server   *Server
	w        http.ResponseWriter
	r        *http.Request
	encoding protocol.Encoding
	id       string
	started  time.Time
	memory   budget.Hold
	// keepReading stops a drain from interrupting the upload. It returns false if that is too late.
	keepReading func() bool

	// action is empty until the request has been decoded.
	action string
	// bodyBytes is the size of the body.
	bodyBytes int
	// done is action.Result.Done, or nil.
	done func(written bool)
	// result is the label of the response. It is empty until the response has begun.
	result string
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	admitted := s.admit()
	if admitted {
		defer s.requests.Done()
	}

	x := &exchange{
		server: s, w: w, r: r, encoding: protocol.EncodingOf(r),
		id: uuid.NewString(), started: time.Now(), memory: s.budget.NewHold(),
	}
	defer x.finish()

	// The deadline also covers a refused request, whose body net/http reads before it responds.
	controller := http.NewResponseController(w)
	if r.ContentLength != 0 {
		_ = controller.SetReadDeadline(x.started.Add(s.limits.bodyTimeout))
	}

	// Shutdown waits for admitted requests, but should not wait for a body that arrives slowly.
	if admitted {
		x.keepReading = context.AfterFunc(s.polling, func() { _ = controller.SetReadDeadline(time.Now()) })
		defer x.keepReading()
	}

	granted := s.config.Origins.Grant(w, r)
	switch {
	case len(r.Host) > maxHostBytes:
		x.refuse(errLongHost)
	case !s.config.Hosts.Allows(r.Host):
		x.refuse(errHost)
	case granted && browser.IsPreflight(r):
		x.result = resultOK
		x.write(http.StatusNoContent, nil)
	case !granted && (browser.IsCrossOrigin(r) || isBrowserGet(r)):
		x.refuse(errOrigin)
	case r.Method != http.MethodPost && r.Method != http.MethodGet:
		x.refuse(errMethod)
	case !admitted:
		x.refuse(errDraining)
	default:
		x.carryOut()
	}
}

// isBrowserGet reports whether a browser sent this GET. Images and links send no Origin, and over plain HTTP no
// Sec-Fetch-Site either, but a page cannot change their User-Agent.
func isBrowserGet(r *http.Request) bool {
	if r.Method != http.MethodGet {
		return false
	}
	return r.Header["Sec-Fetch-Site"] != nil || strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

func (x *exchange) carryOut() {
	caller, input, refusal := x.read()
	if refusal != nil {
		x.refuse(refusal)
		return
	}

	result, refusal := x.run(&caller, input)
	if refusal != nil {
		x.refuse(refusal)
		return
	}

	x.done = result.Done
	x.respond(result.Output)
}

// read returns the sender and the input of the request.
func (x *exchange) read() (action.Caller, any, *protocol.Error) {
	body, refusal := x.readBody()
	if !x.keepReading() {
		refusal = errDraining
	}
	if refusal != nil {
		x.w.Header().Set("Connection", "close")
		return action.Caller{}, nil, refusal
	}

	caller := action.Caller{Tenant: broker.DefaultTenant, Roles: auth.RoleAdmin}
	if authenticate := x.server.config.Authenticate; authenticate != nil {
		caller, refusal = authenticate(x.r, body)
		if refusal != nil {
			return action.Caller{}, nil, refusal
		}
	}
	caller.BaseURL = x.baseURL()
	caller.Origin = audit.Sender(x.r, audit.SQS)
	caller.TraceHeader = x.r.Header.Get("X-Amzn-Trace-Id")

	request, refusal := x.encoding.Decode(x.r, body)
	x.action = request.Action
	x.bodyBytes = len(body)
	return caller, request.Input, refusal
}

// readBody pays for the body as it arrives, so announcing a large one costs other clients nothing.
func (x *exchange) readBody() ([]byte, *protocol.Error) {
	length := x.r.ContentLength
	if length > protocol.MaxRequestBytes {
		return nil, errTooLarge
	}
	if length < 0 {
		length = protocol.MaxRequestBytes
	}

	if check := x.server.config.CheckHeaders; check != nil && length >= allowance {
		if refusal := check(x.r); refusal != nil {
			// Many clients read no response until they have sent the whole body.
			_, _ = io.CopyN(io.Discard, x.r.Body, length)
			return nil, refusal
		}
	}

	var upload io.Reader = x.r.Body
	if length >= allowance && x.server.config.Authenticate != nil {
		upload = x.server.uploads.Track(x, upload, x.evict)
	}

	// The buffer has room for one more byte, which finds the end of the body.
	whole := int(length) + 1
	body := make([]byte, 0, min(whole, allowance))
	for {
		n, err := upload.Read(body[len(body):cap(body)])
		body = body[:len(body)+n]
		switch {
		case len(body) == whole:
			return nil, errTooLarge
		case errors.Is(err, io.EOF):
			// The deadline would also end a long poll.
			_ = http.NewResponseController(x.w).SetReadDeadline(time.Time{})
			return body, nil
		case errors.Is(err, budget.ErrEvicted):
			return nil, errMemory
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil, protocol.RequestTimeout.Errorf(
				"the body did not arrive within %v; retry the request", x.server.limits.bodyTimeout,
			)
		case err != nil:
			return nil, protocol.InvalidParameterValue.Errorf("cannot read the request's body: %.120q", err)
		case len(body) == cap(body):
			size := min(whole, 2*len(body))
			if x.reserve(charged(size)) != nil {
				return nil, errMemory
			}
			body = append(make([]byte, 0, size), body...)
		}
	}
}

// reserve sets the memory of the request. If memory is short, it evicts slow uploads before it waits.
func (x *exchange) reserve(size int64) error {
	if x.memory.TryResize(size) {
		return nil
	}

	holdsMemory := func(other *exchange) bool { return other.memory.Size() > 0 }
	for x.server.uploads.EvictSlowest(holdsMemory) {
		if x.memory.ResizeWithin(size, x.server.budget.Size()) {
			return nil
		}
	}
	return x.memory.Resize(x.r.Context(), size, x.server.limits.memoryWait)
}

func (x *exchange) evict() {
	_ = http.NewResponseController(x.w).SetReadDeadline(time.Now())
	x.memory.Release()
}

func (x *exchange) baseURL() string {
	if advertised := x.server.config.Advertise; advertised != "" {
		return strings.TrimRight(advertised, "/")
	}

	host := x.r.Host
	if host == "" { // HTTP/1.0
		if local, known := x.r.Context().Value(http.LocalAddrContextKey).(net.Addr); known {
			host = local.String()
		}
	}
	if x.r.TLS != nil {
		return "https://" + host
	}
	return "http://" + host
}

// run carries out the action. A receive that is still waiting after Drain returns no messages. One whose API key is
// revoked meanwhile is refused.
func (x *exchange) run(caller *action.Caller, input any) (action.Result, *protocol.Error) {
	ctx := tally.WithSender(x.r.Context(), x.r, caller.Subject)
	if _, receives := input.(*protocol.ReceiveMessage); !receives {
		return x.doInTurn(ctx, caller, input)
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(x.server.polling, cancel)
	defer stop()
	if caller.Validity != nil {
		unwatch := context.AfterFunc(caller.Validity, cancel)
		defer unwatch()
	}

	result, refusal := x.doInTurn(ctx, caller, input)
	if caller.Validity != nil && caller.Validity.Err() != nil {
		if result.Done != nil {
			result.Done(false)
		}
		return action.Result{}, errRevoked
	}
	if refusal != nil && !refusal.Code.SenderFault() && x.server.polling.Err() != nil {
		return action.Result{Output: &protocol.Received{}}, nil
	}
	return result, refusal
}

// doInTurn waits at the gate, and carries out the action.
func (x *exchange) doInTurn(ctx context.Context, caller *action.Caller, input any) (action.Result, *protocol.Error) {
	switch input.(type) {
	case *protocol.ChangeMessageVisibility, *protocol.ChangeMessageVisibilityBatch: // a delay would let a lease expire
		return x.server.do(ctx, caller, input)
	}

	sender := fairshare.Caller{Tenant: caller.Tenant, Credential: caller.Subject}
	ticket, err := x.server.config.Gate.Enter(ctx, sender, fairshare.KindOf(x.action, x.bodyBytes))
	if err != nil {
		return action.Result{}, errCancelled
	}
	defer ticket.Leave()
	if caller.Validity != nil && caller.Validity.Err() != nil {
		return action.Result{}, errRevoked
	}

	result, refusal := x.server.do(fairshare.With(ctx, ticket), caller, input)
	if refusal == nil {
		ticket.Done()
	}
	return result, refusal
}
