package worker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// filterCheckInterval separates the checks that the group still has a filter.
const filterCheckInterval = 10 * time.Second

func (c Config) hasFilter() bool { return len(c.Topics) > 0 || c.Filter != "" }

// declareFilter stores the worker's filter in its group. It retries until that succeeds, is refused or ctx ends, so the
// worker must check ctx before its first pop. The retry queue gets no filter: its messages have passed one.
func (w *worker) declareFilter(ctx context.Context) error {
	if !w.hasFilter() {
		return nil
	}

	for backoff := popBackoff.Start(); ctx.Err() == nil; {
		err := w.storeFilter(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case isPermanent(err) || errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrConflict):
			return fmt.Errorf("set the filter on %q: %w", w.Queue, err)
		}

		w.Logger.WarnContext(ctx, "setting the filter failed; retrying", "error", err)
		_ = backoff.Wait(ctx) // the loop checks the context
	}
	return nil
}

// storeFilter leaves the delivery mode to the first pop, so that it never changes the mode of an existing group.
func (w *worker) storeFilter(ctx context.Context) error {
	request := client.ConfigureGroupRequest{
		Queue: w.Queue, Group: w.Group, Mode: "all", Topics: &w.Topics, Filter: &w.Filter,
	}
	if w.SkipExisting {
		request.Mode = "new"
	}

	_, err := w.client.ConfigureGroup(ctx, request)
	return err
}

// watchFilter restores the filter in the background until stop is called. A pop creates a deleted group again, but
// without its settings.
func (w *worker) watchFilter(ctx context.Context) (stop func()) {
	if !w.hasFilter() {
		return func() {}
	}

	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for retry.Sleep(ctx, filterCheckInterval) == nil {
			w.restoreFilter(ctx)
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// restoreFilter keeps a different filter, which a newer version of the application may have set.
func (w *worker) restoreFilter(ctx context.Context) {
	settings, err := w.client.GroupSettings(ctx, w.Group, w.Queue)
	if err != nil || settings.Filters() {
		return // the pops report an outage
	}

	w.Logger.WarnContext(ctx, "the group has lost its filter and receives all messages; setting it again")
	if err := w.storeFilter(ctx); err != nil && ctx.Err() == nil {
		w.Logger.ErrorContext(ctx, "setting the filter failed; retrying", "error", err)
	}
}
