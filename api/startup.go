package api

import (
	"net/http"
	"sync"
	"time"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/fault"
	"waggle/internal/domain/discoverywire"
)

// startupPatience is how long after a start calls wait for it to end. Most starts are over by then, and a proxy that has just found
// the broker loses no call. Later ones are refused at once, so that clients go elsewhere.
const startupPatience = 3 * time.Second

// Startup is the handler of a listener from its first moment on. It says that the broker lives and is not ready, until Finish
// hands over to the server.
type Startup struct {
	version   string
	readiness func() Readiness
	// patient is until when calls wait.
	patient time.Time

	server http.Handler // set before over is closed
	over   chan struct{}

	abandon   sync.Once
	abandoned chan struct{}
}

// NewStartup begins a start. Readiness says why the broker is not ready.
func NewStartup(version string, readiness func() Readiness) *Startup {
	return &Startup{
		version: version, readiness: readiness, patient: time.Now().Add(startupPatience),
		over: make(chan struct{}), abandoned: make(chan struct{}),
	}
}

// Finish ends the start: the server answers everything from now on, calls that wait included. It is called once at most.
func (s *Startup) Finish(server http.Handler) {
	s.server = server
	close(s.over)
}

// Abandon refuses the calls that wait, and those that come: this start will not succeed. After Finish it changes nothing.
func (s *Startup) Abandon() { s.abandon.Do(func() { close(s.abandoned) }) }

// ServeHTTP answers one request.
func (s *Startup) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	select {
	case <-s.over:
		s.server.ServeHTTP(w, r)
		return
	default:
	}
	switch r.URL.Path {
	case "/health/live":
		w.Header().Set(discoverywire.UnreadyHeader, discoverywire.UnreadyStarting)
		answerEarly(w, http.StatusOK, alive)
	case "/health/ready":
		answerEarly(w, http.StatusServiceUnavailable, appendReadiness(nil, s.readiness()))
	case "/health":
		answerEarly(w, http.StatusServiceUnavailable, s.explain(appendHealth(nil, false, s.version, fault.Cause{})))
	default:
		patience := time.NewTimer(time.Until(s.patient))
		defer patience.Stop()
		select {
		case <-s.over:
			s.server.ServeHTTP(w, r)
		case <-s.abandoned:
			s.refuse(w)
		case <-patience.C:
			s.refuse(w)
		case <-r.Context().Done():
		}
	}
}

// refuse answers what the contract has for a broker without a connection to its database. Clients know that it has done nothing.
func (s *Startup) refuse(w http.ResponseWriter) {
	w.Header().Set("Retry-After", "1")
	answerEarly(w, http.StatusInternalServerError, s.explain([]byte(`{"error":"pool"}`)))
}

// explain adds to an object why the broker is not ready.
func (s *Startup) explain(object []byte) []byte {
	readiness := s.readiness()
	object = jsonwire.AppendString(append(object[:len(object)-1], `,"code":`...), readiness.Code)
	return append(jsonwire.AppendString(append(object, `,"reason":`...), readiness.Reason), '}')
}

func answerEarly(w http.ResponseWriter, status int, body []byte) {
	w.Header()["Content-Type"] = web.ContentJSON
	w.Header()["Cache-Control"] = web.NoStore
	w.WriteHeader(status)
	_, _ = w.Write(body) // nobody is told of a client that is gone
}
