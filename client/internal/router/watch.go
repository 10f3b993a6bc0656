package router

import (
	"context"
	"errors"
	"net/http"
	"time"

	"waggle/internal/domain/discoverywire"
)

// patience is how long a request that cannot be repeated waits at least. Giving it up leaves its outcome unknown.
const patience = 5 * time.Second

var (
	// ErrSilent ends a request at a broker that accepts connections and does not respond.
	ErrSilent = errors.New("broker is not responding, even to liveness checks")
	// ErrOtherBroker means that the broker at a learned address was another process, and has applied nothing.
	ErrOtherBroker = errors.New("another broker process has taken this address")
	// ErrUnproven means that a request was not sent, because its learned address must prove itself again.
	ErrUnproven = errors.New("the broker has yet to prove itself again")

	errForeign = errors.New("another program has taken this broker's address")
)

// Repeat says what becomes of a request that is given up.
type Repeat uint8

// The ways of repeating a request.
const (
	// Freely is for a request that is safe to repeat.
	Freely Repeat = iota
	// AfterOutcome is for one whose outcome a broker of 0.8.0 or later can tell.
	AfterOutcome
	// Never is for one that then fails.
	Never
)

// Watch is one request on a link.
type Watch struct {
	// IsTrusted says that the link may still be sent private data.
	IsTrusted bool

	router *Router
	link   *Link
	// receiver is the ID of a learned link's broker.
	receiver string
	// giveUpFrom is the earliest time at which cancel may be called.
	giveUpFrom time.Time
	cancel     context.CancelCauseFunc
}

// Watch prepares a request's headers for the link. It calls cancel with ErrSilent if the broker goes silent
// before End.
func (r *Router) Watch(link *Link, header http.Header, repeat Repeat, cancel context.CancelCauseFunc) *Watch {
	now := time.Now()
	w := &Watch{router: r, link: link, giveUpFrom: now, cancel: cancel}

	r.mu.Lock()
	defer r.unlock()
	if repeat == Never || repeat == AfterOutcome && link.route.MayBeOld() {
		w.giveUpFrom = now.Add(patience)
	}
	r.resume()
	link.watches[w] = struct{}{}
	r.table.Began(link.route, now)

	w.IsTrusted = link.route.IsTrusted(now)
	w.receiver = link.route.BrokerID()
	nameReceiver(header, w.receiver)
	return w
}

// Responded notes that the response has begun. It returns an error if that is not from the link's broker.
func (w *Watch) Responded(response *http.Response) error {
	if err := checkReceiver(response, w.receiver); err != nil {
		return err
	}

	w.router.mu.Lock()
	defer w.router.unlock()
	w.router.table.Heard(w.link.route, response.Header.Get(discoverywire.BrokersHeader), time.Now())
	return nil
}

// End notes that the request is over.
func (w *Watch) End() {
	w.router.mu.Lock()
	defer w.router.unlock()
	delete(w.link.watches, w)
	w.router.table.Ended(w.link.route)
}

func nameReceiver(header http.Header, receiver string) {
	if receiver != "" {
		header.Set(discoverywire.ReceiverHeader, receiver)
	}
}

func checkReceiver(response *http.Response, receiver string) error {
	switch {
	case receiver == "" || response.Header.Get(discoverywire.ReceiverHeader) == receiver:
		return nil
	case response.StatusCode == http.StatusMisdirectedRequest:
		return ErrOtherBroker
	default:
		return errForeign
	}
}

// Doubt checks the link in the background. Callers with short deadlines would otherwise never get past a frozen broker.
func (r *Router) Doubt(link *Link) {
	r.mu.Lock()
	defer r.unlock()
	r.table.Doubt(link.route, time.Now())
}

// Confirm checks a link that has not responded lately, before a request that cannot be repeated. It returns ErrSilent,
// the context's error or nil.
func (r *Router) Confirm(ctx context.Context, link *Link) error {
	verdict := r.awaitCheck(link)
	if verdict == nil {
		return nil
	}

	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case isSilent := <-verdict:
		if isSilent {
			return ErrSilent
		}
		return nil
	}
}

// awaitCheck returns nil if the link needs no check.
func (r *Router) awaitCheck(link *Link) <-chan bool {
	r.mu.Lock()
	defer r.unlock()

	now := time.Now()
	if r.background == nil || r.table.WasHeardLately(link.route, now) || !r.table.Doubt(link.route, now) {
		return nil
	}

	verdict := make(chan bool, 1)
	link.checkWaiters = append(link.checkWaiters, verdict)
	return verdict
}

// endCheck needs the lock. A request that it spares is given up by a later check.
func (l *Link) endCheck(isSilent bool) {
	for _, waiter := range l.checkWaiters {
		waiter <- isSilent
	}
	l.checkWaiters = nil
	if !isSilent {
		return
	}

	now := time.Now()
	for w := range l.watches {
		if !now.Before(w.giveUpFrom) {
			w.cancel(ErrSilent)
		}
	}
}
