package workerfilter

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// joinTimeout covers a roll call. SDKs wait longer.
	joinTimeout = 15 * time.Second
	// markDelay is the time that a join may need between storing a filter and marking it.
	markDelay = 250 * time.Millisecond
)

// GroupConfigurer is the part of the broker that a Registry needs.
type GroupConfigurer interface {
	ConfigureGroup(ctx context.Context, request broker.ConfigureGroupRequest) (broker.GroupSettings, error)
}

// Joiner is a worker that is about to pop for the first time.
type Joiner struct {
	// Tenant, Queue and Group name the group, which is created if it does not exist.
	Tenant       uuid.UUID
	Queue, Group string
	// Filter is the worker's own.
	Filter client.GroupFilter
	// JoinOptions are those of its request.
	client.JoinOptions
}

// ConflictError refuses a worker whose filter differs from that of a live consumer.
type ConflictError struct {
	// Own is the filter of the refused worker, and Live that of the consumer.
	Own, Live client.GroupFilter
	// Consumer describes the live consumer.
	Consumer string
	// remedy says how to replace the filter.
	remedy string
}

// Error implements error.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("filter conflict: this worker has %s, but %s of the same group has %s, and a group has only "+
		"one filter; give this worker another group, or %s", e.Own, e.Consumer, e.Live, e.remedy)
}

const (
	remedyOption = "replace the filter for all with the worker option ReplaceFilter (Go), replaceFilter (TypeScript) " +
		"or replace_filter (Python)"
	remedyCommand = "replace the filter for all with the flags --topics and --filter of `waggle group configure`, " +
		"without --from"
	remedyUndo = "deploy the newer filter; this one has been replaced in the last hour, and only " +
		"`waggle group configure` can bring it back"
)

// Join admits a worker, stores its filter if it differs, and returns the group's. Its errors include *ConflictError,
// ErrInvalid and those of ConfigureGroup.
func (r *Registry) Join(ctx context.Context, j Joiner) (client.GroupFilter, error) {
	if err := broker.CheckFilter(j.Filter.Topics, j.Filter.Filter); err != nil {
		return client.GroupFilter{}, err
	}
	if !isStorable(j.Filter) {
		return client.GroupFilter{}, ErrInvalid
	}
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), joinTimeout)
	defer cancel()

	for {
		stored, err := r.joinOnce(ctx, j)
		if !errors.Is(err, broker.ErrFilterChanged) {
			return stored, err
		}
		if err := retry.Sleep(ctx, markDelay); err != nil {
			return client.GroupFilter{}, err
		}
	}
}

// joinOnce returns broker.ErrFilterChanged if another request has come in between.
func (r *Registry) joinOnce(ctx context.Context, j Joiner) (client.GroupFilter, error) {
	found, err := r.find(ctx, j.Tenant, j.Queue, j.Group)
	switch {
	case errors.Is(err, ErrNoGroup):
		return j.Filter, r.storeFilter(ctx, j, client.GroupFilter{})
	case err != nil:
		return client.GroupFilter{}, err
	case j.Filter.Equal(found.Stored):
		if j.Filter.IsZero() {
			return found.Stored, nil
		}
		return found.Stored, store.SetMarks(ctx, r.DB, found.Queue, j.Group, j.Filter, store.Declared, store.Guarded)
	case j.Filter.IsZero() && !j.Replace && !found.IsDeclared:
		if found.Now.Sub(found.CreatedAt).Abs() < markDelay {
			return client.GroupFilter{}, broker.ErrFilterChanged // the worker that has created it is still joining
		}
		return found.Stored, nil
	}

	if err := r.requireNoConflict(ctx, j, found); err != nil {
		return client.GroupFilter{}, err
	}
	if !found.AwaitsFirstPop {
		if err := store.SetMarks(ctx, r.DB, found.Queue, j.Group, found.Stored, store.Replaced); err != nil {
			return client.GroupFilter{}, err
		}
	}
	return j.Filter, r.storeFilter(ctx, j, found.Stored)
}

// requireNoConflict returns nil if the worker may replace the group's filter.
func (r *Registry) requireNoConflict(ctx context.Context, j Joiner, found *store.Group) error {
	wasReplaced, err := store.WasReplaced(ctx, r.DB, found, j.Group, j.Filter)
	if err != nil {
		return err
	}
	if j.Replace && !wasReplaced || found.AwaitsFirstPop && !found.IsDeclared {
		return nil
	}

	call := rollCall{Joiner: j, group: found, length: announcementWait, remedy: remedyOption}
	if wasReplaced {
		call.remedy = remedyUndo
	}
	// Consumers without a filter may have accepted the group's, and are no obstacle to one more.
	call.onlyFiltered = j.Filter.IsZero() && !wasReplaced
	return r.hold(ctx, call)
}

// storeFilter gives the worker's filter to a group that has the previous one, or creates the group as a pop would.
func (r *Registry) storeFilter(ctx context.Context, j Joiner, previous client.GroupFilter) error {
	request := broker.ConfigureGroupRequest{
		Tenant: j.Tenant, Queue: j.Queue, Group: j.Group, SubscriptionMode: j.Mode,
		Topics: &j.Filter.Topics, Filter: &j.Filter.Filter,
		Expected: &broker.GroupSettings{Topics: previous.Topics, Filter: previous.Filter},
	}
	if j.Delivery == client.PerKey || j.Delivery == client.PerMessage {
		request.Delivery = new(broker.Delivery(j.Delivery))
	}
	if _, err := r.Groups.ConfigureGroup(ctx, request); err != nil {
		return err
	}
	if j.Filter.IsZero() && previous.IsZero() {
		return nil
	}

	found, err := r.find(ctx, j.Tenant, j.Queue, j.Group)
	if errors.Is(err, ErrNoGroup) {
		return broker.ErrFilterChanged
	}
	if err != nil {
		return err
	}
	return store.SetMarks(ctx, r.DB, found.Queue, j.Group, j.Filter, store.Declared, store.Guarded)
}

// CheckUnjoined returns a *ConflictError if a worker that stores its filter without joining would displace live
// workers that have joined. SDKs up to 0.7.0 do that at their start, and all SDKs when their group has lost its filter.
func (r *Registry) CheckUnjoined(ctx context.Context, j Joiner) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), joinTimeout)
	defer cancel()

	for {
		found, err := r.findIfAny(ctx, j.Tenant, j.Queue, j.Group)
		if found == nil || !found.IsGuarded || j.Filter.Equal(found.Stored) {
			return err
		}

		err = r.hold(ctx, rollCall{Joiner: j, group: found, length: answerWait, remedy: remedyCommand})
		if !errors.Is(err, broker.ErrFilterChanged) {
			return err
		}
	}
}

// Disown records that an operator has set the group's filter. One that workers had stored before counts as replaced.
func (r *Registry) Disown(ctx context.Context, tenant uuid.UUID, queue, group string) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), timeout)
	defer cancel()

	found, err := r.findIfAny(ctx, tenant, queue, group)
	if found == nil {
		return err
	}
	return store.Disown(ctx, r.DB, found.Queue, group)
}

// findIfAny is find, but returns nil without an error where no worker can have joined.
func (r *Registry) findIfAny(ctx context.Context, tenant uuid.UUID, queue, group string) (*store.Group, error) {
	found, err := r.find(ctx, tenant, queue, group)
	if errors.Is(err, ErrNoGroup) {
		return nil, nil
	}
	return found, err
}
