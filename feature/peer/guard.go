package peer

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const (
	// ForwardedHeader marks the requests that a broker of any release forwards for a client.
	ForwardedHeader = "X-Waggle-Forwarded"

	// senderTimeout bounds the wait for a sender's registration. Senders give up after 5 s.
	senderTimeout = 3 * time.Second
	logEvery      = 10 * time.Second
)

var (
	errOtherCluster  = errors.New("the request is for another cluster")
	errOtherBroker   = errors.New("the request is for another broker")
	errUnknownSender = errors.New("the sender is not registered in this broker's database")
	errUnnamed       = errors.New("the request names no sender")
)

// Guard refuses requests that are for another broker, and forwarded ones from another cluster.
func (d *Directory) Guard(next http.Handler, logger *zap.Logger) http.Handler {
	return &guard{
		directory: d, next: next, clients: GuardReceiver(d.self, next),
		logger: logger, logging: rate.Sometimes{Interval: logEvery},
	}
}

// GuardReceiver refuses the requests of clients that name another broker than self, and needs no database. It logs
// nothing, because every restart of a broker causes such requests. Forwarded requests pass unchecked.
func GuardReceiver(self uuid.UUID, next http.Handler) http.Handler {
	name := self.String()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header[ReceiverHeader] == nil || isFromBroker(r) {
			next.ServeHTTP(w, r)
			return
		}
		if r.Header.Get(ReceiverHeader) != name {
			writeRefusal(w, http.StatusMisdirectedRequest, errOtherBroker.Error()+"; ask for the list of brokers again")
			return
		}

		w.Header()[ReceiverHeader] = r.Header[ReceiverHeader]
		next.ServeHTTP(w, r)
	})
}

// isFromBroker is false for SDKs and doctor, which name only the receiver.
func isFromBroker(r *http.Request) bool {
	return r.Header[SenderHeader] != nil || r.Header[ForwardedHeader] != nil
}

type guard struct {
	directory *Directory
	next      http.Handler
	clients   http.Handler
	logger    *zap.Logger
	logging   rate.Sometimes
}

// ServeHTTP implements http.Handler.
func (g *guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !isFromBroker(r) {
		g.clients.ServeHTTP(w, r)
		return
	}
	if err := g.check(r); err != nil {
		g.refuse(w, r, err)
		return
	}

	w.Header()[ReceiverHeader] = r.Header[ReceiverHeader]
	if r.Header[SenderHeader] != nil {
		r = r.Clone(r.Context())
		r.RequestURI = strings.TrimPrefix(r.RequestURI, pathPrefix)
		r.URL.Path = strings.TrimPrefix(r.URL.Path, pathPrefix)
		r.URL.RawPath = strings.TrimPrefix(r.URL.RawPath, pathPrefix)
	}
	g.next.ServeHTTP(w, r)
}

func (g *guard) check(r *http.Request) error {
	d := g.directory
	switch {
	case r.Header[ReceiverHeader] == nil:
		return errUnnamed
	case r.Header.Get(ClusterHeader) != d.cluster.String():
		return errOtherCluster
	case r.Header.Get(ReceiverHeader) != d.self.String():
		return errOtherBroker
	}

	sender, err := uuid.Parse(r.Header.Get(SenderHeader))
	if err != nil || !d.awaitTrusted(r.Context(), func(e entry) bool { return e.StartID == sender }) {
		return errUnknownSender
	}
	return nil
}

func (g *guard) refuse(w http.ResponseWriter, r *http.Request, cause error) {
	g.logging.Do(func() {
		g.logger.Warn("forwarded request refused", zap.String("code", "WG0107"), zap.String("from", r.RemoteAddr),
			zap.Error(cause))
	})

	// Earlier releases pass the status and the code on, and their clients retry these.
	status := http.StatusMisdirectedRequest
	if errors.Is(cause, errUnnamed) {
		status = http.StatusServiceUnavailable
	}
	writeRefusal(w, status, cause.Error()+"; see `waggle explain WG0107`")
}

func writeRefusal(w http.ResponseWriter, status int, message string) {
	refusal := struct {
		Error string `json:"error"`
		Code  string `json:"code"`
	}{message, "owner_moved"}

	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("Connection", "close") // the address may lead to the right broker next time
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(refusal)
}

// awaitTrusted reports whether a trusted broker matches. It reads the registry before it says no, because the broker
// may just have joined, and it waits for the next heartbeat of a pending one.
func (d *Directory) awaitTrusted(ctx context.Context, matches func(entry) bool) bool {
	if trusted, _ := d.find(matches); trusted {
		return true
	}

	ctx, cancel := context.WithTimeout(ctx, senderTimeout)
	defer cancel()
	for {
		d.Refresh(ctx)
		trusted, listed := d.find(matches)
		if trusted || !listed || ctx.Err() != nil {
			return trusted
		}
	}
}

func (d *Directory) find(matches func(entry) bool) (trusted, listed bool) {
	for _, e := range d.current() {
		if matches(e) {
			trusted, listed = trusted || e.trusted, true
		}
	}
	return trusted, listed
}
