package api

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/poison"
)

// exchange is one request and its answer.
type exchange struct {
	server  *Server
	w       http.ResponseWriter
	r       *http.Request
	path    string
	pattern string
	names   []string
	tenant  uuid.UUID
	// shape is nil for a request whose names are not checked.
	shape *requestShape
	// embedded is set for a caller in the same process.
	embedded bool
	// tenantFromToken is set when the token's claim has selected the tenant.
	tenantFromToken bool
	// producerSub is the sub of the caller's token; empty without one. It is stamped on whatever the request writes.
	producerSub string
	// writeOnly is set if the caller's token may push, but not change what others have written.
	writeOnly bool
	// identity is the caller; nil if the request needed no credential.
	identity *auth.Identity
	// access is what the caller may do in this request. It is restricted if no role allows the route.
	access grant.Set

	id      string
	started time.Time
	status  int
	written int
	span    trace.Span // nil without tracing
	looked  func()     // ends the turn of a request that reads much; nil for others
	// settle waits for the standbys before the response; nil for requests that need not.
	settle func() error
	// operation is empty unless the request passes the gate. ticket is nil until it has entered.
	operation string
	ticket    *fairshare.Ticket
}

// statusClientGone counts requests whose client left before the answer. It is never sent.
const statusClientGone = 499

// Header values are shared slices: net/http only reads them, and a slice a request would be garbage.
var (
	contentJSON = []string{"application/json"}
	contentText = []string{"text/plain; charset=utf-8"}
	closing     = []string{"close"}
	noStore     = []string{"no-store"}
)

// buffers serves answers and bodies. What grew beyond maxPooled is left to the garbage collector, so that a burst of
// large messages does not hold memory for ever.
var buffers = sync.Pool{New: func() any { return &buffer{data: make([]byte, 0, 4096)} }}

type buffer struct{ data []byte }

const maxPooled = 1 << 20

func takeBuffer() *buffer {
	b := buffers.Get().(*buffer)
	b.data = b.data[:0]
	return b
}

func (b *buffer) release() {
	if cap(b.data) <= maxPooled {
		poison.Bytes(b.data)
		buffers.Put(b)
	}
}

const (
	// writeTimeout bounds how long a client may take to read a piece of a large answer.
	writeTimeout = time.Minute
	writePiece   = 1 << 20
)

// begin writes the status line and headers. A negative length is unknown: the answer goes out in chunks.
func (x *exchange) begin(status int, content []string, length int) {
	x.leaveGate(status)
	if x.looked != nil {
		x.looked()
	}
	header := x.w.Header()
	if header["Cache-Control"] == nil {
		header["Cache-Control"] = noStore
	}
	if content != nil {
		header["Content-Type"] = content
	}
	if length >= 0 {
		header["Content-Length"] = []string{strconv.Itoa(length)}
	}
	if x.server.parts.Draining() {
		header["Connection"] = closing
	}
	x.status = status
	x.w.WriteHeader(status)
}

// write sends a part of the answer. An error means that the client is gone: there is nobody left to tell.
func (x *exchange) write(data []byte) error {
	if len(data) <= smallAnswer {
		n, err := x.w.Write(data)
		x.written += n
		return err
	}
	control := http.NewResponseController(x.w)
	defer func() { _ = control.SetWriteDeadline(time.Time{}) }()
	for piece := range slices.Chunk(data, writePiece) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // a writer without deadlines has none to miss
		n, err := x.w.Write(piece)
		x.written += n
		if err != nil {
			return err
		}
	}
	return nil
}

// smallAnswer fits the socket's buffer: writing it does not wait for the client.
const smallAnswer = 16 << 10

func (x *exchange) json(status int, data []byte) {
	if !x.settled(status) {
		return
	}
	x.begin(status, contentJSON, len(data))
	_ = x.write(data)
}

// answer lets fill append the body of a JSON answer to a pooled buffer.
func (x *exchange) answer(status int, fill func(dst []byte) []byte) {
	b := takeBuffer()
	defer b.release()
	b.data = fill(b.data)
	x.json(status, b.data)
}

// noContent answers 204 with neither body nor Content-Length nor Content-Type.
func (x *exchange) noContent() { x.begin(http.StatusNoContent, nil, -1) }

// text answers what the contract calls framework errors.
func (x *exchange) text(status int, message string) {
	x.begin(status, contentText, len(message))
	_ = x.write([]byte(message))
}

// fail answers {"error":message}, with a code where there is one.
func (x *exchange) fail(status int, message, code string) {
	x.answer(status, func(dst []byte) []byte {
		dst = appendField(dst, `{"error":`, message)
		if code != "" {
			dst = appendField(dst, `,"code":`, code)
		}
		return append(dst, '}')
	})
}

func noSuchRoute(x *exchange) { x.fail(http.StatusNotFound, "Not Found", "no_such_route") }

// clientGone says whether there is nobody to answer any more.
func (x *exchange) clientGone() bool { return x.r.Context().Err() != nil }

const tenantHeader = "X-Queen-Tenant"

// resolveTenant sets the tenant of the request, or answers 400. Two different headers are as bad as a wrong one: a
// proxy that adds its header to the client's must not let the client choose.
func (x *exchange) resolveTenant() bool {
	if x.tenantFromToken {
		return true
	}
	x.tenant = broker.DefaultTenant
	if !x.server.settings.Tenancy && x.server.settings.TenantClaim == "" && !x.hasKey() {
		return true
	}
	values := x.r.Header[tenantHeader]
	if len(values) == 0 || len(values) == 1 && blank(values[0]) {
		return true
	}
	if len(values) == 1 {
		if tenant, valid := parseTenant(values[0]); valid {
			x.tenant = tenant
			return true
		}
	}
	x.fail(http.StatusBadRequest, "invalid x-queen-tenant header (must be a UUID)", "")
	return false
}

func blank(text string) bool {
	return strings.Trim(text, " \t") == ""
}

func failureText(what string, err error) string {
	if unavailable(err) {
		return "pool"
	}
	return what + ": " + err.Error()
}
