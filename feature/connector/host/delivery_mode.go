package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client/worker"
	"waggle/internal/lib/retry"
)

// A group's delivery mode is stored in the database, and the brokers' files can differ during a rollout. So that the
// mode does not alternate, only the leader changes it, and every broker delivers in the stored mode.
//
// A change is refused while messages are leased, which on a busy destination is always. Brokers whose file differs from
// the stored mode therefore pause together at fixed times. Clocks that disagree can only delay the change.

const (
	// modePollInterval separates the attempts to change a mode.
	modePollInterval = 500 * time.Millisecond
)

var (
	defaultPauses = pauseSchedule{every: 30 * time.Second, length: 5 * time.Second}

	errLeaderDecides = errors.New("the leader changes the mode once its file names it and no message would be " +
		"skipped or repeated: give every broker the same file, and see `waggle connector list` on the leader")
)

// pauseSchedule says when a destination stops delivering so that its mode can change.
type pauseSchedule struct{ every, length time.Duration }

// awaitNext sleeps until the next pause begins, which is the same time on every broker.
func (s pauseSchedule) awaitNext(ctx context.Context) {
	next := time.Now().Truncate(s.every).Add(s.every)
	_ = retry.Sleep(ctx, time.Until(next)) // the caller checks the context
}

// deliveryPlan is how a destination consumes for now.
type deliveryPlan struct {
	// modes has the mode of the queue and of its retry queue.
	modes map[string]broker.Delivery
	// awaitEnd returns when the plan must be chosen again, or the context ends.
	awaitEnd func(context.Context)
}

// choosePlan waits for up to one pause for the groups to get the file's mode. If they do not, the plan has their stored
// modes, and wrongMode shows the reason in the status.
func (d *destination) choosePlan(ctx context.Context, wrongMode *failure) (deliveryPlan, error) {
	plan := deliveryPlan{modes: map[string]broker.Delivery{}}

	for deadline := time.Now().Add(d.pauses.length); ; {
		var obstacle error
		for _, config := range d.workerConfigs() {
			mode, err := d.alignMode(ctx, &config)
			if mode == "" {
				return plan, err
			}

			plan.modes[config.Queue] = mode
			if err != nil && obstacle == nil {
				obstacle = fmt.Errorf("still using %s delivery for queue %q instead of %s delivery: %w",
					mode, config.Queue, d.configuredMode(), err)
			}
		}

		switch {
		case obstacle == nil:
			wrongMode.clear()
			plan.awaitEnd = func(ctx context.Context) { <-ctx.Done() }
			return plan, nil
		case time.Now().After(deadline):
			wrongMode.set(obstacle)
			plan.awaitEnd = d.pauses.awaitNext
			return plan, nil
		}

		if err := retry.Sleep(ctx, modePollInterval); err != nil {
			return plan, err
		}
	}
}

// alignMode gives a group the file's mode if it can. It returns the mode to pop with, and the reason if that is not the
// file's. The mode is empty if it could not be read.
func (d *destination) alignMode(ctx context.Context, config *worker.Config) (broker.Delivery, error) {
	env, configured := d.host.env, d.configuredMode()
	tenant := cmp.Or(d.config.Tenant, broker.DefaultTenant)

	stored, err := env.Broker.GroupSettings(ctx, tenant, config.Queue, config.Group)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		return configured, nil // the first pop sets it
	case err != nil:
		return "", fmt.Errorf("read the delivery mode: %w", err)
	case stored.Delivery == configured:
		return configured, nil
	case d.host.terms.Load() == 0:
		return stored.Delivery, errLeaderDecides
	}

	if err := d.storeMode(ctx, tenant, config); err != nil {
		return stored.Delivery, err
	}
	return configured, nil
}

// storeMode names the worker's start, because the group may have been deleted since its mode was read.
func (d *destination) storeMode(ctx context.Context, tenant uuid.UUID, config *worker.Config) error {
	request := broker.ConfigureGroupRequest{
		Tenant: tenant, Queue: config.Queue, Group: config.Group,
		SubscriptionMode: "all", Delivery: new(d.configuredMode()),
	}
	if config.SkipExisting {
		request.SubscriptionMode = "new"
	}

	_, err := d.host.env.Broker.ConfigureGroup(ctx, request)
	return err
}

func (d *destination) configuredMode() broker.Delivery {
	return cmp.Or(broker.Delivery(d.config.Delivery), broker.PerPartition)
}
