package worker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

const (
	// filterCheckInterval separates the checks of the group's filter. If a pop shows a change, filterCheckGap does.
	filterCheckInterval = 5 * time.Second
	filterCheckGap      = time.Second

	filterRemedy = "unless a deploy is changing the filter, use one group for each filter, " +
		"or give all workers the same one"
)

func (c Config) ownFilter() client.GroupFilter {
	return client.GroupFilter{Topics: c.Topics, Filter: c.Filter}
}

func (c Config) hasFilter() bool { return len(c.Topics) > 0 || c.Filter != "" }

// declareFilter joins the group with the worker's filter. It retries until that succeeds, is refused or ctx ends, so
// the worker must check ctx before its first pop. The retry queue gets no filter: its messages have passed one.
func (w *worker) declareFilter(ctx context.Context) error {
	for backoff := popBackoff.Start(); ctx.Err() == nil; {
		err := w.join(ctx)
		switch {
		case err == nil || ctx.Err() != nil:
			return nil
		case isPermanent(err) || errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrConflict):
			return fmt.Errorf("join the group on %q: %w", w.Queue, err)
		}

		w.Logger.WarnContext(ctx, "joining the group failed; retrying", "error", err)
		_ = backoff.Wait(ctx) // the loop checks the context
	}
	return nil
}

// join leaves most failures of a worker without a filter to its pops, which meet them too.
func (w *worker) join(ctx context.Context) error {
	options := client.JoinOptions{Replace: w.ReplaceFilter, Mode: w.startMode(), Delivery: w.Delivery}
	err := w.client.JoinGroup(ctx, w.Group, w.Queue, w.ownFilter(), options)
	switch {
	case errors.Is(err, client.ErrFilterConflict), lacksRoute(err):
		return err
	case errors.Is(err, client.ErrUnsupported) && (w.hasFilter() || w.ReplaceFilter):
		return w.replaceFilter(ctx)
	case w.hasFilter() || w.ReplaceFilter || errors.Is(err, client.ErrUnavailable):
		return err
	}
	return nil
}

// lacksRoute reports whether a join has reached a broker before 0.6.0.
func lacksRoute(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Code == "no_such_route"
}

func (c Config) startMode() string {
	if c.SkipExisting {
		return "new"
	}
	return "all"
}

// replaceFilter is for brokers that cannot refuse a conflict. It warns if the group had another filter.
func (w *worker) replaceFilter(ctx context.Context) error {
	previous, _ := w.storedFilter(ctx) // the group may be new, and storeFilter reports other failures
	if err := w.storeFilter(ctx); err != nil {
		return err
	}

	if !previous.IsZero() && !previous.Equal(w.ownFilter()) {
		w.Logger.WarnContext(ctx, "replaced the group's filter, which conflicts with any worker that still uses it; "+
			filterRemedy, "own", w.ownFilter().String(), "previous", previous.String())
	}
	return nil
}

func (w *worker) storedFilter(ctx context.Context) (client.GroupFilter, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	settings, err := w.client.GroupSettings(ctx, w.Group, w.Queue)
	return client.GroupFilter{Topics: settings.Topics.Patterns(), Filter: settings.Filter}, err
}

// storeFilter leaves the delivery mode to the first pop, so that it never changes the mode of an existing group.
func (w *worker) storeFilter(ctx context.Context) error {
	request := client.ConfigureGroupRequest{
		Queue: w.Queue, Group: w.Group, Mode: w.startMode(), Topics: &w.Topics, Filter: &w.Filter,
	}
	_, err := w.client.ConfigureGroup(ctx, request)
	return err
}

// watchFilter checks the filter in the background until stop is called. It sends nothing while neither the worker nor
// its group has one.
func (w *worker) watchFilter(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			var due <-chan time.Time
			if w.hasFilter() || w.filterHint.IsFiltered() {
				due = time.After(filterCheckInterval)
				w.checkFilter(ctx)
				_ = retry.Sleep(ctx, filterCheckGap) // the loop checks the context
			}

			select {
			case <-due:
			case <-w.filterHint.Changed():
			case <-ctx.Done():
			}
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// checkFilter keeps a different filter, which a newer version of the application may have set.
func (w *worker) checkFilter(ctx context.Context) {
	filters, err := w.client.AnnounceFilter(ctx, w.Group, w.Queue, w.ownFilter())
	switch {
	case err != nil: // the pops report an outage
	case w.hasFilter() && filters.Stored.IsZero():
		w.restoreFilter(ctx)
	default:
		w.logConflict(ctx, filters)
	}
}

// logConflict logs each conflict once. A worker without a filter accepts the group's, unless another worker expects it.
func (w *worker) logConflict(ctx context.Context, filters client.WorkerFilters) {
	own := w.ownFilter()
	var others []string
	for _, announced := range filters.Workers {
		if !announced.Equal(own) {
			others = append(others, announced.String())
		}
	}
	if w.hasFilter() && !filters.Stored.Equal(own) {
		others = append(others, filters.Stored.String())
	}

	slices.Sort(others)
	conflict := strings.Join(slices.Compact(others), "; ")
	if conflict != "" && conflict != w.loggedConflict {
		w.Logger.WarnContext(ctx, "filter conflict: the group's filter applies to all its workers, so messages are "+
			"skipped or reach the wrong handler; "+filterRemedy,
			"own", own.String(), "others", conflict, "applied", filters.Stored.String())
	}
	w.loggedConflict = conflict
}

// restoreFilter is needed because a pop creates a deleted group again, but without its settings. The broker refuses it
// if a newer worker has removed the filter.
func (w *worker) restoreFilter(ctx context.Context) {
	w.Logger.WarnContext(ctx, "the group has lost its filter and receives all messages; setting it again")
	if err := w.storeFilter(ctx); err != nil && ctx.Err() == nil {
		w.Logger.ErrorContext(ctx, "setting the filter failed; retrying", "error", err)
	}
}
