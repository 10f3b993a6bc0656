package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"waggle/feature/connector"
	"waggle/internal/lib/chans"
)

const (
	// pullWait is how long the server holds a pull request while it has no message.
	pullWait       = 2 * time.Second
	requestTimeout = 5 * time.Second
	// stopWait is how long a source that stops waits for the response to its last pull.
	stopWait = 500 * time.Millisecond
	// checkInterval is the time between two reads of the durable's settings.
	checkInterval = 30 * time.Second

	minProgressInterval = time.Millisecond
	maxProgressInterval = time.Second
)

// consumer reads a source's durable over one connection.
type consumer struct {
	source *connector.Source
	store  connector.Store
	js     jetstream.JetStream
	closed <-chan struct{}

	// config holds the durable's settings at the time checked.
	config  jetstream.ConsumerConfig
	checked time.Time
	// streamHidden is set if the stream's settings could not be read. A source does not need that permission.
	streamHidden bool
	// limitFailure is why MaxDeliver could not be removed.
	limitFailure error
	// limitRemoved tells the operator, until the next check, that it was.
	limitRemoved error
}

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	closed := make(chan struct{})
	markClosed := sync.OnceFunc(func() { close(closed) })
	js, err := connect(source.Connection, nats.NoReconnect(), nats.ClosedHandler(func(*nats.Conn) { markClosed() }))
	if err != nil {
		return err
	}
	defer js.Conn().Close()

	c := consumer{source: source, store: store, js: js, closed: closed}
	return c.describe(c.run(ctx))
}

func (c *consumer) describe(err error) error {
	return fmt.Errorf("NATS stream %q, durable %q: %w", c.source.Stream, c.source.Durable, err)
}

// warn reports the current risks, which are no reason to stop the source.
func (c *consumer) warn() {
	problem := errors.Join(checkAckPolicy(c.config), c.limitFailure, c.limitRemoved)
	if problem != nil {
		problem = c.describe(problem)
	}
	_ = c.source.Report(problem)
}

func (c *consumer) run(ctx context.Context) error {
	for ctx.Err() == nil {
		if err := c.check(ctx); err != nil {
			return err
		}
		c.warn()

		delivery, err := c.pull(ctx)
		if err != nil {
			return err
		}

		if delivery == nil {
			err = c.store(ctx, nil)
		} else {
			err = c.receive(ctx, delivery)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// check reads the durable's settings, if that is due, and returns an error if no message can arrive.
func (c *consumer) check(ctx context.Context) error {
	if time.Since(c.checked) < checkInterval {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	durable, err := openDurable(ctx, c.js, c.source)
	if err != nil {
		return err
	}
	if err := checkDurable(durable, c.source); err != nil {
		return err
	}

	c.config = durable.Config
	c.checked = time.Now()
	c.limitRemoved = nil
	if c.config.MaxDeliver <= 0 {
		c.limitFailure = nil
	}

	hasMessages := durable.NumPending > 0 || durable.NumAckPending > 0
	if hasMessages || len(filters(c.config)) == 0 || c.streamHidden {
		return nil
	}

	stream, err := c.js.Stream(ctx, c.source.Stream)
	c.streamHidden = err != nil
	if c.streamHidden {
		return nil
	}
	return checkSubjects(stream.CachedInfo().Config, filters(c.config))
}

// pull returns the next message, or nil if none arrives in time.
//
// The library's own pull takes an empty message with a Status header for a response of the server, and never returns
// it.
// The two differ in that only a message has a subject for its ack.
func (c *consumer) pull(ctx context.Context) (*nats.Msg, error) {
	conn := c.js.Conn()
	inbox := conn.NewInbox()
	responses := make(chan *nats.Msg, 1)
	subscription, err := conn.ChanSubscribe(inbox, responses)
	if err != nil {
		return nil, err
	}
	defer func() { _ = subscription.Unsubscribe() }()

	wait := pullWait
	if limit := c.config.MaxRequestExpires; limit > 0 {
		wait = min(wait, limit)
	}
	request, err := json.Marshal(pullRequest{Batch: 1, Expires: wait})
	if err != nil {
		return nil, err
	}

	subject := jetstream.DefaultAPIPrefix + "CONSUMER.MSG.NEXT." + c.source.Stream + "." + c.source.Durable
	if err := conn.PublishRequest(subject, inbox, request); err != nil {
		return nil, err
	}

	select {
	case response := <-responses:
		if response.Reply != "" {
			return response, nil
		}
		return nil, statusError(response.Header)
	case <-c.closed:
		return nil, errors.Join(nats.ErrConnectionClosed, conn.LastError())
	case <-time.After(wait + requestTimeout):
		return nil, explain(conn, errors.New("the server did not respond to a pull request"))
	case <-ctx.Done():
		if delivery := lastDelivery(responses); delivery != nil {
			return delivery, nil
		}
		return nil, ctx.Err()
	}
}

// lastDelivery returns the message that is on its way to a source that stops, or nil. Unless the source hands it back,
// it holds up the durable for AckWait.
func lastDelivery(responses <-chan *nats.Msg) *nats.Msg {
	select {
	case response := <-responses:
		if response.Reply != "" {
			return response
		}
	case <-time.After(stopWait):
	}
	return nil
}

type pullRequest struct {
	Batch   int           `json:"batch"`
	Expires time.Duration `json:"expires"`
}

// statusError returns nil if the server only had no message.
func statusError(header nats.Header) error {
	switch status := header.Get("Status"); status {
	case "404", "408":
		return nil
	case "503":
		return errors.New("the durable was deleted or has no leader")
	default:
		return fmt.Errorf("the server ended a pull request: %s %s", status, header.Get("Description"))
	}
}

// receive stores a message and acknowledges it. Storing continues if the connection is lost in the meantime.
func (c *consumer) receive(ctx context.Context, delivery *nats.Msg) error {
	metadata, err := delivery.Metadata()
	if err != nil {
		return err
	}

	release := hold(delivery, progressInterval(c.config))
	c.keepRedeliverable(ctx, metadata.NumDelivered)
	err = c.store(ctx, []connector.Message{message(delivery, metadata)})
	release()

	if err != nil {
		return errors.Join(err, delivery.Nak())
	}
	return delivery.Ack()
}

// keepRedeliverable removes MaxDeliver when a message has at most one delivery left. That one is a reserve, because a
// delivery also counts if its broker dies before it gets here.
func (c *consumer) keepRedeliverable(ctx context.Context, delivered uint64) {
	limit := c.config.MaxDeliver
	if limit <= 0 || delivered+1 < uint64(limit) || c.limitFailure != nil {
		return
	}
	defer c.warn()

	// A shutdown is when the message needs another delivery.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()

	if err := removeDeliveryLimit(ctx, c.js, c.source); err != nil {
		c.limitFailure = fmt.Errorf("MaxDeliver %d can drop a message before it is stored; set it to -1: %w",
			limit, explain(c.js.Conn(), err))
		return
	}

	c.config.MaxDeliver = -1
	c.limitRemoved = fmt.Errorf("removed MaxDeliver %d, which could have dropped a message before it was stored", limit)
}

// hold sends in-progress acks until release is called.
func hold(delivery *nats.Msg, interval time.Duration) (release func()) {
	released := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for range chans.Ticks(released, interval) {
			_ = delivery.InProgress() // if the connection is lost, the final ack fails too
		}
	})

	return func() {
		close(released)
		running.Wait()
	}
}

// progressInterval fits three in-progress acks into the shortest time after which the server redelivers.
func progressInterval(config jetstream.ConsumerConfig) time.Duration {
	shortest := config.AckWait
	for _, delay := range config.BackOff {
		shortest = min(shortest, delay)
	}

	if shortest == 0 {
		return maxProgressInterval
	}
	return min(max(shortest/3, minProgressInterval), maxProgressInterval)
}

// message keeps the first value of each header. Names that differ only in case are sorted, so that every delivery of a
// message has the same ID.
func message(delivery *nats.Msg, metadata *nats.MsgMetadata) connector.Message {
	header := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(delivery.Header)) {
		if header.Get(name) == "" {
			header.Set(name, delivery.Header.Get(name))
		}
	}

	return connector.Message{
		ID:       header.Get(nats.MsgIdHdr),
		Position: fmt.Sprintf("%d/%d", metadata.Sequence.Stream, metadata.Timestamp.UnixNano()),
		Header:   header,
		Body:     delivery.Data,

		ContentType: header.Get("Content-Type"),
	}
}
