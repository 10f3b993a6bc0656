package nats

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// lookupDivisor gives the share of the timeout after which a publish without an ack has its subject looked up.
const lookupDivisor = 10

// pending ends the publishes that will get no response, so that the bad subjects of a template do not hold the
// destination's concurrency until they time out.
type pending struct {
	mu        sync.Mutex // guards publishes
	publishes map[*pendingPublish]struct{}
}

type pendingPublish struct {
	subject string
	cancel  context.CancelCauseFunc
}

// publish is like js.PublishMsg. It fails early if the subject is denied, or if only plain subscribers listen to it.
func (p *pending) publish(
	ctx context.Context, js jetstream.JetStream, message *nats.Msg, id string, timeout time.Duration,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	remove := p.add(&pendingPublish{subject: message.Subject, cancel: cancel})
	defer remove()

	lookup := time.AfterFunc(timeout/lookupDivisor, func() {
		_, err := js.StreamNameBySubject(ctx, message.Subject)
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			cancel(jetstream.ErrNoStreamResponse)
		}
	})
	defer lookup.Stop()

	// The library would wait half a second for a stream to appear.
	_, err := js.PublishMsg(ctx, message, jetstream.WithMsgID(id), jetstream.WithRetryAttempts(0))
	if errors.Is(err, context.Canceled) {
		return context.Cause(ctx)
	}
	return err
}

func (p *pending) add(publish *pendingPublish) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.publishes == nil {
		p.publishes = map[*pendingPublish]struct{}{}
	}
	p.publishes[publish] = struct{}{}

	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.publishes, publish)
	}
}

// failDenied is the connection's error handler. The server names a denied subject only in the text of its error.
func (p *pending) failDenied(_ *nats.Conn, _ *nats.Subscription, err error) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for publish := range p.publishes {
		if strings.Contains(err.Error(), "Publish to "+strconv.Quote(publish.subject)) {
			publish.cancel(err)
		}
	}
}
