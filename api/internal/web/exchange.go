package web

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/jsonwire"
	"waggle/feature/discovery"
	"waggle/internal/domain/grant"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/poison"
)

// Env is what the requests to one server share. Its fields do not change once it serves.
type Env struct {
	// StrictQueen turns refusals of what would be ignored into warnings.
	StrictQueen bool
	// Embedded leaves the garbage collector to the application.
	Embedded bool
	// MaxBodyBytes is the size of the largest request body.
	MaxBodyBytes int64
	// BodyTimeout bounds how long one body may take to arrive.
	BodyTimeout time.Duration
	// BodyMemory bounds the bytes of all bodies, and LargeBodies those of the large ones that are in progress.
	BodyMemory, LargeBodies *budget.Budget
	// Gate shares the broker between tenants and credentials. It may be nil.
	Gate *fairshare.Gate
	// Draining reports whether every answer should close its connection.
	Draining func() bool
	// Discovery stamps the responses. It may be nil.
	Discovery *discovery.Service
	// Refused counts the requests that authentication or authorization rejects, by reason.
	Refused *prometheus.CounterVec
	// Logger takes failures and warnings.
	Logger *zap.Logger

	warned warningLog
}

// Exchange is one request and its answer. It belongs to the request's goroutine.
type Exchange struct {
	// W takes the response, and R is the request.
	W http.ResponseWriter
	R *http.Request
	// Path is the path as it was sent, and Pattern is that of its route.
	Path, Pattern string
	// Names are the decoded names in the path.
	Names []string
	// Shape is nil for a request whose names are not checked.
	Shape *Shape

	// ForeignHost is set for a probe whose Host header any other route would refuse.
	ForeignHost bool

	// Tenant owns the request, if its route is scoped.
	Tenant uuid.UUID
	// Embedded is set for a caller in the same process.
	Embedded bool
	// TenantFromToken is set when the token's claim has selected the tenant.
	TenantFromToken bool
	// ProducerSub is the sub of the caller's token; empty without one. It is stamped on whatever the request writes.
	ProducerSub string
	// WriteOnly is set if the caller's token may push, but not change what others have written.
	WriteOnly bool
	// Identity is the caller; nil if the request needed no credential.
	Identity *auth.Identity
	// Access is what the caller may do in this request. It is restricted if no role allows the route.
	Access grant.Set

	// Started is when the headers had arrived.
	Started time.Time
	// Status is 0 until the response begins. Written counts the bytes of its body.
	Status, Written int

	env    *Env
	id     string
	span   trace.Span // nil without tracing
	looked func()     // ends the turn of a request that reads much; nil for others
	// settle waits for the standbys before the response; nil for requests that need not.
	settle func() error
	// operation is empty unless the request passes the gate. ticket is nil until it has entered.
	operation string
	ticket    *fairshare.Ticket
}

// NewExchange begins an exchange whose caller may do everything, until authentication says otherwise.
func (e *Env) NewExchange(w http.ResponseWriter, r *http.Request) *Exchange {
	return &Exchange{env: e, W: w, R: r, Started: time.Now(), Access: grant.All()}
}

// Context returns the context of the request.
func (x *Exchange) Context() context.Context { return x.R.Context() }

// StrictQueen reports whether the request is served as Queen 1.x would serve it.
func (x *Exchange) StrictQueen() bool { return x.env.StrictQueen }

// Draining reports whether this broker is on its way out.
func (x *Exchange) Draining() bool { return x.env.Draining() }

// Logger returns the logger of the server.
func (x *Exchange) Logger() *zap.Logger { return x.env.Logger }

// StatusClientGone counts requests whose client left before the answer. It is never sent.
const StatusClientGone = 499

// Header values are shared slices: net/http only reads them, and a slice a request would be garbage.
var (
	// ContentJSON is the Content-Type of most responses.
	ContentJSON = []string{"application/json"}
	// Closing is the Connection header of the last response on a connection.
	Closing = []string{"close"}
	// NoStore is the default Cache-Control.
	NoStore     = []string{"no-store"}
	contentText = []string{"text/plain; charset=utf-8"}
)

// buffers serves answers and bodies. What grew beyond MaxPooled is left to the garbage collector, so that a burst of
// large messages does not hold memory for ever.
var buffers = sync.Pool{New: func() any { return &Buffer{Data: make([]byte, 0, 4096)} }}

// Buffer is pooled memory.
type Buffer struct {
	// Data is valid until Release.
	Data []byte
}

// MaxPooled is the size of the largest buffer that the pool keeps.
const MaxPooled = 1 << 20

// TakeBuffer returns an empty buffer from the pool.
func TakeBuffer() *Buffer {
	b := buffers.Get().(*Buffer)
	b.Data = b.Data[:0]
	return b
}

// Release gives the memory back.
func (b *Buffer) Release() {
	if cap(b.Data) <= MaxPooled {
		poison.Bytes(b.Data)
		buffers.Put(b)
	}
}

const (
	// writeTimeout bounds how long a client may take to read a piece of a large answer.
	writeTimeout = time.Minute
	writePiece   = 1 << 20
)

// Begin writes the status line and headers. A negative length is unknown: the answer goes out in chunks.
func (x *Exchange) Begin(status int, content []string, length int) {
	x.leaveGate(status)
	if x.looked != nil {
		x.looked()
	}
	header := x.W.Header()
	if header["Cache-Control"] == nil {
		header["Cache-Control"] = NoStore
	}
	if content != nil {
		header["Content-Type"] = content
	}
	if length >= 0 {
		header["Content-Length"] = []string{strconv.Itoa(length)}
	}
	x.env.Discovery.Stamp(x.Context(), header)
	if x.env.Draining() {
		header["Connection"] = Closing
	}
	x.Status = status
	x.W.WriteHeader(status)
}

// Write sends a part of the answer. An error means that the client is gone: there is nobody left to tell.
func (x *Exchange) Write(data []byte) error {
	if len(data) <= smallAnswer {
		n, err := x.W.Write(data)
		x.Written += n
		return err
	}
	control := http.NewResponseController(x.W)
	defer func() { _ = control.SetWriteDeadline(time.Time{}) }()
	for piece := range slices.Chunk(data, writePiece) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // a writer without deadlines has none to miss
		n, err := x.W.Write(piece)
		x.Written += n
		if err != nil {
			return err
		}
	}
	return nil
}

// smallAnswer fits the socket's buffer: writing it does not wait for the client.
const smallAnswer = 16 << 10

// JSON responds with the data, once the standbys have what the request saw.
func (x *Exchange) JSON(status int, data []byte) {
	if !x.settled(status) {
		return
	}
	x.Begin(status, ContentJSON, len(data))
	_ = x.Write(data)
}

// Answer lets fill append the body of a JSON answer to a pooled buffer.
func (x *Exchange) Answer(status int, fill func(dst []byte) []byte) {
	b := TakeBuffer()
	defer b.Release()
	b.Data = fill(b.Data)
	x.JSON(status, b.Data)
}

// NoContent answers 204 with neither body nor Content-Length nor Content-Type.
func (x *Exchange) NoContent() { x.Begin(http.StatusNoContent, nil, -1) }

// Text answers what the contract calls framework errors.
func (x *Exchange) Text(status int, message string) {
	x.Begin(status, contentText, len(message))
	_ = x.Write([]byte(message))
}

// Fail answers {"error":message}, with a code where there is one.
func (x *Exchange) Fail(status int, message, code string) {
	x.Answer(status, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":`...), message)
		if code != "" {
			dst = jsonwire.AppendString(append(dst, `,"code":`...), code)
		}
		return append(dst, '}')
	})
}

// NoSuchRoute responds as to a path that is no route.
func NoSuchRoute(x *Exchange) { x.Fail(http.StatusNotFound, "Not Found", "no_such_route") }

// ClientGone says whether there is nobody to answer any more.
func (x *Exchange) ClientGone() bool { return x.Context().Err() != nil }

// OK is Answer with status 200, for handlers that return an error.
func (x *Exchange) OK(fill func(dst []byte) []byte) error {
	x.Answer(http.StatusOK, fill)
	return nil
}

// Show answers with a value as JSON, or the error of reading it.
func (x *Exchange) Show(status int, value any, err error) {
	var content []byte
	if err == nil {
		content, err = json.Marshal(value)
	}
	if err != nil {
		x.FailBroker("mesh not read", err)
		return
	}
	x.JSON(status, content)
}

// Marshal answers 200 with a value whose fields stand in the contract's order, or the error of reading it.
func (x *Exchange) Marshal(value any, err error) {
	var content []byte
	if err == nil {
		content, err = json.Marshal(value)
	}
	if err != nil {
		x.FailBroker("statistics not read", err)
		return
	}
	x.JSON(http.StatusOK, content)
}

// RequestID is the client's own where it sent a sensible one, otherwise minted when first asked for.
func (x *Exchange) RequestID() string {
	if x.id == "" {
		x.id = x.R.Header.Get("X-Request-Id")
	}
	if x.id == "" || len(x.id) > 128 {
		x.id = uuid.NewString()
	}
	return x.id
}

// Write makes a buffer an io.Writer.
func (b *Buffer) Write(p []byte) (int, error) {
	b.Data = append(b.Data, p...)
	return len(p), nil
}
