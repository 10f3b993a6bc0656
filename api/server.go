package api

import (
	"errors"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/api/internal/web"
	"waggle/fault"
	"waggle/internal/lib/budget"
)

// Server answers HTTP requests. It is an http.Handler; whoever owns the listener sets the limits on headers and must
// leave http.Server.ReadTimeout and WriteTimeout at 0, because both would cut parked pops.
type Server struct {
	env     *web.Env
	router  *web.Router
	shapes  web.Shapes
	access  accessChecks
	metrics *metrics
	tracer  trace.Tracer // nil without tracing
}

var errMissingPart = errors.New("api: a required field of Parts is not set")

// New builds a server and registers its metrics. It needs every part that is not optional.
func New(settings Settings, parts Parts) (*Server, error) {
	if !parts.servesEveryRoute() {
		return nil, errMissingPart
	}
	s, err := NewPartial(settings, parts)
	if err != nil {
		return nil, err
	}

	parts.Broker.WatchMemory(func() bool { return s.env.BodyMemory.Scarce() || s.env.LargeBodies.Waiting() })
	return s, nil
}

// NewPartial is New for a server that gets only some requests, such as the pushes to a broker that has started without
// its database. A request that needs a missing part fails with status 500.
func NewPartial(settings Settings, parts Parts) (*Server, error) {
	settings.setDefaults()
	if !parts.servesAnyRequest() {
		return nil, errMissingPart
	}
	access, err := newAccessChecks(&settings, &parts)
	if err != nil {
		return nil, err
	}
	counted, err := newMetrics(parts.Registerer)
	if err != nil {
		return nil, err
	}

	document, err := openAPI(settings.Version)
	if err != nil {
		return nil, err
	}
	shapes, err := web.ReadShapes(document)
	if err != nil {
		return nil, err
	}

	env := &web.Env{
		StrictQueen:  settings.StrictQueen,
		Embedded:     settings.Embedded,
		MaxBodyBytes: settings.MaxBodyBytes,
		BodyTimeout:  settings.BodyTimeout,
		BodyMemory:   budget.New(settings.BodyMemory),
		LargeBodies:  budget.New(settings.MaxBodyBytes + 1),
		Gate:         parts.Gate,
		Draining:     parts.Draining,
		Discovery:    parts.Discovery,
		Refused:      counted.refused,
		Logger:       parts.Logger.Named("http"),
	}
	routes := newHandlers(&settings, &parts, document).routes()
	for _, r := range routes {
		shapes.RefuseBodies(r)
		web.SettleChanges(r, parts.Settler)
		auditChanges(r, parts.Audit.Trail())
		env.ShareFairly(r)
	}
	return &Server{
		env: env, router: web.NewRouter(routes), shapes: shapes, access: access, metrics: counted, tracer: parts.Tracer,
	}, nil
}

// ServeHTTP answers one request.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.serve(w, r, nil) }

// Trusted returns a handler for callers in the same process. It acts for the tenant without authentication: never serve it on a port.
func (s *Server) Trusted(tenant uuid.UUID) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(w, r, &tenant) })
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request, trusted *uuid.UUID) {
	x := s.env.NewExchange(w, r)
	s.metrics.inFlight.Inc()
	defer s.finish(x)
	x.LimitBody()
	x.Path = web.RequestPath(r)
	found, handle, names := s.router.Find(r.Method, x.Path)
	x.Pattern, x.Names = found.Pattern, names
	if !isForwarded(x) {
		x.Shape = s.shapes.Of(r.Method, found)
	}
	if trusted != nil {
		x.Tenant = *trusted
		x.Embedded = true
	} else if !s.access.checkBrowser(x, found) || s.access.auth != nil && !s.access.authenticate(x, found) {
		return
	}
	if s.tracer != nil && found.Scoped {
		x.BeginSpan(s.tracer)
	}
	switch {
	case found == web.Unmatched:
		x.Fail(http.StatusNotFound, "Not Found", "no_such_route")
	case handle == nil:
		w.Header().Set("Allow", found.Allow)
		x.Fail(http.StatusMethodNotAllowed, "Method Not Allowed", "")
	case found.Scoped && trusted == nil && !s.access.resolveTenant(x):
	case !authorize(x):
	case !x.CheckQuery():
	default:
		x.WhileValid(handle)
	}
}

// finish turns a panic into a 500, then counts and logs the request.
func (s *Server) finish(x *web.Exchange) {
	s.metrics.inFlight.Dec()
	x.EndShare()
	failure := recover()
	deliberate := failure == http.ErrAbortHandler //nolint:errorlint // net/http compares it the same way
	if failure != nil && !deliberate {
		x.Logger().Error("request panicked", zap.String("code", "WG0506"), zap.String("route", x.Pattern),
			zap.String("request_id", x.RequestID()),
			zap.Any("panic", failure), zap.ByteString("stack", debug.Stack()))
		if x.Status == 0 {
			x.FailServer("internal", fault.Cause{
				Reason: fault.OutcomeUnknown, Detail: "WG0506 internal error; the request may have taken effect",
			})
			failure = nil
		}
	}
	x.EndSpan()
	took := time.Since(x.Started)
	s.metrics.observe(x.Pattern, x.R.Method, x.Status, took)
	if entry := x.Logger().Check(zapcore.DebugLevel, "request"); entry != nil {
		entry.Write(zap.String("request_id", x.RequestID()), zap.String("method", x.R.Method),
			zap.String("path", x.Path), zap.String("route", x.Pattern), zap.Int("status", x.Status),
			zap.Int("bytes", x.Written), zap.Duration("took", took), zap.String("remote", x.R.RemoteAddr))
	}
	if failure != nil {
		panic(http.ErrAbortHandler) // the answer is cut: closing the connection tells the client so
	}
}
