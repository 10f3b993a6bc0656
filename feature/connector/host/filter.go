package host

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/payload"
	"waggle/internal/lib/retry"
)

// A destination's filter is stored in its group, and only the leader changes it, as with the delivery mode. But a
// broker whose file differs does not consume at all: the stored filter would skip messages that its file asks for.

const (
	// filterPollInterval separates the attempts to agree with the stored filter.
	filterPollInterval = 500 * time.Millisecond
	// filterWatchInterval separates the checks of a running destination.
	filterWatchInterval = 5 * time.Second
)

var errFilterDiffers = errors.New("not delivering: the group has other topics or another filter than this broker's " +
	"file, and only the leader changes them: give every broker the same file")

// awaitFilter returns when the group has the file's filter. Until then, the status shows the reason.
func (d *destination) awaitFilter(ctx context.Context) error {
	waiting := d.newFailure()
	defer waiting.clear()

	for began := time.Now(); ; {
		err := d.alignFilter(ctx)
		if !errors.Is(err, errFilterDiffers) {
			return err
		}

		// A broker that has just started may be about to become the leader.
		if time.Since(began) > d.pauses.length {
			waiting.set(err)
		}
		if err := retry.Sleep(ctx, filterPollInterval); err != nil {
			return err
		}
	}
}

// alignFilter gives the group the file's filter if the group is new or this broker is the leader.
func (d *destination) alignFilter(ctx context.Context) error {
	request := broker.ConfigureGroupRequest{
		Tenant: cmp.Or(d.config.Tenant, broker.DefaultTenant),
		Queue:  d.config.Queue, Group: broker.DestinationGroup + d.name,
		SubscriptionMode: cmp.Or(d.config.StartFrom, "all"),
		Topics:           &d.config.Topics, Filter: &d.config.Filter,
	}

	stored, err := d.host.env.Broker.GroupSettings(ctx, request.Tenant, request.Queue, request.Group)
	isNew := errors.Is(err, broker.ErrNotFound)
	switch {
	case err != nil && !isNew:
		return fmt.Errorf("read the filter: %w", err)
	case slices.Equal(stored.Topics, d.config.Topics) && stored.Filter == d.config.Filter:
		return nil
	case isNew:
		request.Delivery = new(d.configuredMode())
	case d.host.terms.Load() == 0:
		return errFilterDiffers
	}

	if _, err := d.host.env.Broker.ConfigureGroup(ctx, request); err != nil {
		return fmt.Errorf("not delivering: set the filter: %w", err)
	}
	return nil
}

// watchFilter returns when the context ends, or the group has another filter that this broker cannot change. The leader
// restores the filter of a group that was deleted, and then created again by a pop. A file without a filter needs
// the watch too, because an earlier leader may have stored one.
func (d *destination) watchFilter(ctx context.Context) {
	for {
		tick, err := d.awaitFilterTick(ctx)
		if err != nil {
			return
		}
		if errors.Is(d.checkFilter(ctx, tick), errFilterDiffers) {
			return
		}
	}
}

// awaitFilterTick waits until the next check of the filter is due, and returns that time.
func (d *destination) awaitFilterTick(ctx context.Context) (time.Time, error) {
	if d.filterTicks == nil {
		tick := time.Now().Truncate(filterWatchInterval).Add(filterWatchInterval)
		return tick, retry.Sleep(ctx, time.Until(tick))
	}

	select {
	case tick := <-d.filterTicks:
		return tick, nil
	case <-ctx.Done():
		return time.Time{}, ctx.Err()
	}
}

// withFilterWatch returns a plan that also ends when watchFilter returns.
func (d *destination) withFilterWatch(plan deliveryPlan) deliveryPlan {
	awaitEnd := plan.awaitEnd
	plan.awaitEnd = func(ctx context.Context) {
		ctx, end := context.WithCancel(ctx)
		var watching sync.WaitGroup
		watching.Go(func() {
			defer end()
			d.watchFilter(ctx)
		})

		awaitEnd(ctx)
		end()
		watching.Wait()
	}
	return plan
}

// deliverFunc is a destination's handler.
type deliverFunc = func(context.Context, worker.Message[json.RawMessage]) error

// unlessExcluded returns a handler that does not send excluded messages. It completes one only if the group has the
// file's filter. Otherwise the leader's file may ask for it, so the handler stops the workers, which return it.
func (d *destination) unlessExcluded(deliver deliverFunc, stopWorkers func()) deliverFunc {
	return func(ctx context.Context, m worker.Message[json.RawMessage]) error {
		if !d.excludes(&m.Message) {
			return deliver(ctx, m)
		}
		if d.alignFilter(ctx) == nil {
			return nil
		}

		stopWorkers()
		<-ctx.Done()
		return ctx.Err()
	}
}

// excludes reports whether the file's filter rejects a message that the group has delivered. That happens only until
// watchFilter notices a difference, but the receiver must not get such a message.
func (d *destination) excludes(m *client.Message) bool {
	if d.filter == nil {
		return false
	}

	var metadata segment.Metadata
	for name, value := range m.Headers {
		metadata = metadata.WithHeader([]byte(name), []byte(value))
	}
	if m.SchemaVersion > 0 {
		metadata = metadata.WithSchemaVersion(m.SchemaVersion)
	}

	stored := m.Bytes()
	if m.Wire != nil {
		encoding, err := payload.ParseEncoding(string(m.Wire.Encoding))
		if err != nil {
			return false // only the group's filter can judge an encoding of a later release
		}

		metadata = metadata.WithEncoding(encoding)
		if len(m.Wire.Key) > 0 {
			return !d.filter.Match(metadata.WithRawKey(m.Wire.Key), stored)
		}
	}

	// A client cannot tell an empty key from none, so either may match.
	if m.Key == "" && d.filter.Match(metadata, stored) {
		return false
	}
	return !d.filter.Match(metadata.WithKey([]byte(m.Key)), stored)
}
