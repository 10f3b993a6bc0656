package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"waggle/broker"
	"waggle/client"
	"waggle/client/worker"
	"waggle/feature/connector"
	"waggle/feature/connector/webhook"
	"waggle/internal/lib/retry"
	tables "waggle/internal/storage/usertable/store"
)

const (
	// defaultAttempts last about a day.
	defaultAttempts    = 1440
	defaultConcurrency = 16
	// sparePartitions are leased beyond the concurrency, so that messages in back-off do not stop the others.
	sparePartitions = 64
	// destinationBytes is divided evenly among a broker's destinations, so that one cannot take the others' memory.
	// Each gets at least minDestinationBytes.
	destinationBytes    = 64 << 20
	minDestinationBytes = 4 << 20
)

var (
	backoff        = retry.Policy{Initial: 250 * time.Millisecond, Max: time.Minute, Jitter: 0.2}
	reservedHeader = regexp.MustCompile(`(?i)^(` +
		`(content|webhook|waggle|proxy|nats|x-forwarded|x-message|x-http-method)-.*|` +
		`host|connection|keep-alive|te|trailer|transfer-encoding|upgrade|expect|forwarded|user-agent|` +
		`accept-encoding|cc|bcc|x-topic|x-attempt|x-idempotency-key)$`)
)

type destination struct {
	*entry
	config  *connector.Destination
	inbox   *tables.Table
	sender  connector.Sender
	limiter *rate.Limiter
	sending chan struct{} // a semaphore for attempts
	pauses  pauseSchedule
	retries retryErrors
	// filter is the file's, or nil.
	filter *broker.CompiledFilter
	// filterTicks, if set, replaces the timer of watchFilter, so that a test decides when the filter is checked.
	filterTicks <-chan time.Time
	// suspended is set from the start of a pause until its workers have stopped.
	suspended atomic.Bool
}

// run consumes the queue, and the retry queue that receives this destination's replayed dead letters.
func (d *destination) run(ctx context.Context) (err error) {
	d.filter, err = broker.CompileFilter(d.config.Topics, d.config.Filter)
	if err != nil {
		return err
	}

	if d.config.Type == "s3" {
		return d.runArchive(ctx)
	}

	if open := webhook.Open; d.inbox == nil {
		if d.config.Type != "http" {
			open = d.file.Drivers[d.config.Type].Open
		}
		if d.sender, err = open(d.config); err != nil {
			return err
		}
		defer d.sender.Close()
	}
	d.limiter = rate.NewLimiter(cmp.Or(rate.Limit(d.config.RatePerSecond), rate.Inf), 1)
	d.sending = make(chan struct{}, cmp.Or(d.config.Concurrency, defaultConcurrency))

	logged, wrongMode := d.newFailure(), d.newFailure()
	defer logged.clear()
	defer wrongMode.clear()

	for {
		if err := d.awaitFilter(ctx); err != nil {
			return err
		}

		plan, err := d.choosePlan(ctx, wrongMode)
		if err != nil {
			return err
		}

		err = d.runWorkers(ctx, d.withFilterWatch(plan), slog.New(workerLog{logged}))
		if err != nil && !errors.Is(err, client.ErrDeliveryMismatch) {
			return err
		}
		if err := retry.Sleep(ctx, modePollInterval); err != nil {
			return err
		}
	}
}

// runWorkers delivers until the plan ends or a worker fails.
func (d *destination) runWorkers(ctx context.Context, plan deliveryPlan, logger *slog.Logger) error {
	running, stop := withDrain(ctx)
	defer stop()
	planned, endPlan := context.WithCancel(ctx)
	defer endPlan()

	var workers errgroup.Group
	for _, config := range d.workerConfigs() {
		config.Logger = logger
		deliver := d.deliver
		if mode := plan.modes[config.Queue]; mode != broker.PerPartition {
			config.Delivery = client.DeliveryMode(mode)
			config.Concurrency = cap(d.sending) // a message in back-off holds no handler
			deliver = d.deliverOnce
		}
		if config.Queue == d.config.Queue {
			deliver = d.unlessExcluded(deliver, endPlan)
		}

		workers.Go(func() error {
			defer endPlan()
			return worker.Run(running, d.host.client(d.config.Tenant), config, worker.Handle(deliver).OtherVersions())
		})
	}
	plan.awaitEnd(planned)

	// A stopping worker cancels slow attempts, which the receiver would then get twice.
	resume := d.suspendAttempts(running)
	defer resume()
	stop()
	return workers.Wait()
}

// suspendAttempts waits for the running attempts, and admits no others until resume is called. Those wait until their
// context ends, so the caller must stop the workers.
func (d *destination) suspendAttempts(ctx context.Context) (resume func()) {
	d.suspended.Store(true)

	taken := 0
	for taken < cap(d.sending) && ctx.Err() == nil {
		select {
		case d.sending <- struct{}{}:
			taken++
		case <-ctx.Done():
		}
	}

	return func() {
		d.suspended.Store(false)
		for range taken {
			<-d.sending
		}
	}
}

// memoryShare returns the bytes of leased messages that each destination of a file may hold.
func memoryShare(file *connector.File) int {
	return max(destinationBytes/len(file.Destinations), minDestinationBytes)
}

// workerConfigs returns the workers of the queue and of its replays, which get a quarter of the memory.
func (d *destination) workerConfigs() []worker.Config {
	share := memoryShare(d.file)
	main := worker.Config{
		Queue:       d.config.Queue,
		Group:       broker.DestinationGroup + d.name,
		Concurrency: cap(d.sending) + sparePartitions,
		MaxBytes:    share - share/4,
		Lease:       10 * time.Second,
		StopTimeout: 2 * time.Second,
	}

	replays := main
	replays.Queue = main.RetryQueue()
	replays.MaxBytes = share / 4

	main.SkipExisting = d.config.StartFrom == "new"
	return []worker.Config{main, replays}
}

// deliver serves partition delivery. It retries under the lease, so that the queue's retryLimit does not apply.
func (d *destination) deliver(ctx context.Context, m worker.Message[json.RawMessage]) error {
	retrying := d.newFailure()
	defer retrying.clear()

	for attempt, delays := m.DeliveryAttempt, backoff.Start(); ; attempt++ {
		err := d.attempt(ctx, &m.Message, attempt)
		if err == nil {
			d.report(1, nil)
			return nil
		}
		if ctx.Err() != nil {
			return err // no failure of the receiver: the worker hands the message back
		}

		retrying.set(err)
		if d.isFinal(err, attempt) {
			return d.deadLetter(err)
		}
		if err := retry.Sleep(ctx, max(delays.Next(), requestedDelay(err))); err != nil {
			return err
		}
	}
}

// isFinal reports whether a failed attempt is the message's last.
func (d *destination) isFinal(err error, attempt int) bool {
	failure, classified := errors.AsType[*connector.SendError](err)
	permanent := classified && failure.Permanent || errors.Is(err, tables.ErrRejected)
	return permanent || attempt >= cmp.Or(d.config.MaxAttempts, defaultAttempts)
}

func (d *destination) deadLetter(err error) error {
	d.report(0, err)
	return worker.DeadLetter(errors.New(d.file.Mask(err)))
}

// requestedDelay returns how long the receiver has asked to wait, up to an hour.
func requestedDelay(err error) time.Duration {
	failure, classified := errors.AsType[*connector.SendError](err)
	if !classified {
		return 0
	}
	return min(failure.RetryAfter, time.Hour)
}

// takeSlot waits for a slot in d.sending. During a pause it passes the slot on, or the pause would wait for all queued
// attempts once for each slot.
func (d *destination) takeSlot(ctx context.Context) error {
	select {
	case d.sending <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if !d.suspended.Load() {
		return nil
	}

	<-d.sending
	<-ctx.Done()
	return ctx.Err()
}

func (d *destination) attempt(ctx context.Context, m *client.Message, attempt int) error {
	if err := d.awaitTurn(ctx); err != nil {
		return err
	}
	defer func() { <-d.sending }()

	topic := cmp.Or(m.Headers[connector.TopicHeader], d.config.Queue)
	sent, err := d.transformed(ctx, m, topic, attempt)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, d.config.Timeout())
	defer cancel()
	if d.inbox == nil {
		out, err := d.addressed(m, sent, topic, attempt)
		if err != nil {
			return err
		}
		return d.sender.Send(ctx, out)
	}
	_, err = d.inbox.Receive(ctx, d.row(sent, topic))
	return err
}

// header gives reserved headers precedence over configured ones, and those over the message's.
func (d *destination) header(m *client.Message, topic string, attempt int) http.Header {
	header := http.Header{}
	set := func(name, value string) {
		if !httpguts.ValidHeaderFieldValue(value) {
			value = url.PathEscape(value)
		}
		switch {
		case len(name) > connector.MaxHeaderName || !httpguts.ValidHeaderFieldName(name) || value == "":
		case d.config.Type == "http":
			header.Set(name, value)
		default: // other brokers have case-sensitive names
			maps.DeleteFunc(header, func(other string, _ []string) bool { return strings.EqualFold(name, other) })
			header[name] = []string{value}
		}
	}
	for name, value := range m.Headers {
		if !reservedHeader.MatchString(name) && !connector.IsCredential(name) {
			set(name, value)
		}
	}
	for name, value := range d.config.Headers {
		set(name, string(value))
	}
	set("X-Message-Id", m.ID)
	set("X-Message-Key", m.Key)
	set("X-Topic", topic)
	set("X-Attempt", strconv.Itoa(attempt))
	return header
}
