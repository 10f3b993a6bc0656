package workerfilter

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter/store"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// AnswerInterval separates a broker's calls of AnswerRollCalls.
	AnswerInterval = 2 * time.Second
	// answerWait lets every broker answer, and is below the 5 s that SDKs up to 0.7.0 wait for a response.
	answerWait = AnswerInterval + time.Second
	// announcementWait also lets every worker announce its filter, which reaches those on brokers of release 0.7.0.
	announcementWait = 6 * time.Second
	// readInterval separates the reads of the answers.
	readInterval = 200 * time.Millisecond
	// maxRollCalls bounds those that a broker answers at once.
	maxRollCalls = 1000
)

// rollCall is a search for a live consumer that conflicts with the Joiner.
type rollCall struct {
	Joiner
	// group is as it was before the call.
	group  *store.Group
	length time.Duration
	// onlyFiltered counts only workers that announce a filter of their own.
	onlyFiltered bool
	remedy       string
}

// hold returns a *ConflictError as soon as a conflicting consumer shows itself, or nil at the end of the call. It
// returns broker.ErrFilterChanged if the group's filter changes meanwhile.
func (r *Registry) hold(ctx context.Context, call rollCall) error {
	fairshare.Leave(ctx)
	length := cmp.Or(r.rollCallTime, call.length)
	id, err := store.BeginRollCall(ctx, r.DB, call.group.Queue, call.Group, length)
	if err != nil {
		return err
	}

	for end := time.Now().Add(length); time.Now().Before(end); {
		if err := retry.Sleep(ctx, readInterval); err != nil {
			return err
		}
		if err := r.readAnswers(ctx, call, id); err != nil {
			return err
		}
	}
	if call.onlyFiltered {
		return nil
	}

	// A busy worker may send nothing for a third of its lease.
	leased, err := store.HasLeases(ctx, r.DB, call.group.Queue, call.group.ID)
	if leased {
		return call.conflict("a consumer that holds a lease", call.group.Stored)
	}
	return err
}

func (r *Registry) readAnswers(ctx context.Context, call rollCall, id int64) error {
	found, err := r.findIfAny(ctx, call.Tenant, call.Queue, call.Group)
	if err != nil {
		return err
	}
	if found == nil || !found.Stored.Equal(call.group.Stored) {
		return broker.ErrFilterChanged
	}

	for _, announced := range found.Workers {
		isLive := announced.SeenAt.After(call.group.Now)
		isExempt := call.onlyFiltered && announced.IsZero()
		if isLive && !isExempt && !announced.Equal(call.Filter) {
			return call.conflict(describeConsumer(announced.Worker), announced.GroupFilter)
		}
	}
	if call.onlyFiltered {
		return nil
	}

	consumer, err := store.ReadAnswer(ctx, r.DB, id)
	if consumer != "" {
		return call.conflict(describeConsumer(consumer), found.Stored)
	}
	return err
}

func (c rollCall) conflict(consumer string, live client.GroupFilter) error {
	return &ConflictError{Own: c.Filter, Live: live, Consumer: consumer, remedy: c.remedy}
}

func describeConsumer(name string) string {
	if name == "" {
		return "a live consumer"
	}
	return fmt.Sprintf("the live consumer %q", name)
}

// AnswerRollCalls names a consumer for each open roll call whose group is active on this broker. A broker without
// consumers sends nothing.
func AnswerRollCalls(ctx context.Context, db *pg.DB, sheet *tally.Sheet) error {
	if !sheet.HasWorkers() {
		return nil
	}
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), timeout)
	defer cancel()

	calls, err := store.OpenRollCalls(ctx, db, maxRollCalls)
	if err != nil {
		return err
	}
	readAt := time.Now()

	for _, call := range calls {
		worker, active := sheet.ActiveSince(tally.Group{Queue: call.Queue, Name: call.Group}, readAt.Add(-call.Age))
		if !active {
			continue
		}
		if err := store.Answer(ctx, db, call.ID, cmp.Or(worker.Name, worker.Host, "unnamed")); err != nil {
			return err
		}
	}
	return nil
}
