package delivery

import (
	"maps"
	"slices"
	"time"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

// maxReadyListed is the number of ready partitions from which an Event concerns all pops.
const maxReadyListed = 64

// Event tells the broker what a transaction found and did.
type Event struct {
	// Group is the group of the transaction.
	Group *Group
	// Available says that all waiting pops should try again.
	Available bool
	// Ready are partitions whose waiting pops should try again, if Available is false.
	Ready []int64
	// Wake, if positive, is the time after which they should try in any case.
	Wake time.Duration
	// Announce, if not 0, is a partition that peer brokers should be told about.
	Announce int64
	// Siblings are partitions in the app's other queues whose waiting pops should try again, on all brokers.
	Siblings []int64
	// Woken says that suspended jobs may have become open messages.
	Woken bool
	// Partitions are those whose cursors were written.
	Partitions []int64
	// Postponed are partitions that left the feed, with the time until their next message is visible.
	Postponed map[int64]time.Duration
	// Counts are zero unless the transaction committed.
	Counts Counts
	// Settled has the messages that it has settled, if the group has jobs of flows.
	Settled []jobinfo.Place
	// Attempts has what has ended of the jobs of tasks, if the group is routed and the transaction committed.
	Attempts []taskinfo.Attempt
}

// event publishes the state's view, and describes a transaction that has written the cursors of these partitions.
func (t *Tx) event(written []int64) *Event {
	r := t.rules
	before := t.group.view.Load()
	t.group.publish(r)

	event := &Event{Group: t.group, Wake: r.rate.wait(), Postponed: r.postponed}
	if due := r.nextDue(); due != 0 {
		event.Wake = sooner(event.Wake, max(time.UnixMicro(due).Sub(r.now), time.Millisecond))
	}

	// At a limit, settling one message lets another be read.
	limited := t.wasLimited || before.limited || r.reachesLimit(0)
	var ready []int64
	if r.routed {
		ready = r.takeReadied(maxReadyListed)
		reopened := r.takeReopened()
		if len(written) > 0 || r.isSharing { // the others have only seen what a peer has announced itself
			event.Siblings = slices.Collect(maps.Values(r.called))
		}
		limited = limited || reopened
		r.freed = r.freed || reopened || len(ready) > 0
		event.Wake = sooner(event.Wake, r.rateWait)
	} else {
		ready = r.readyPartitions(nil, maxReadyListed)
	}
	if r.freed || t.caughtUp {
		event.Available = limited || len(ready) == maxReadyListed
		event.Ready = ready
	}
	if len(written) == 0 {
		return event
	}

	event.Counts = r.counts
	event.Partitions = written
	event.Woken = r.openedReplays && r.jobs.Suspends
	event.Attempts = attemptsOf(r.attempts)
	t.group.engine.notifyWatches(t.group.ID, r.history.entries)
	if r.jobs.Flows {
		event.Settled = r.history.settled(t.group.GroupRef)
	}
	switch {
	case r.hastened:
		event.Announce = event.Partitions[0]
	case !r.freed:
	case len(ready) > 0 && r.allowed() > 0:
		event.Announce = ready[0]
	case limited && r.allowed() > 0, r.counts.Delayed > 0:
		event.Announce = event.Partitions[0]
	}
	return event
}

func attemptsOf(entries []entry) []taskinfo.Attempt {
	var attempts []taskinfo.Attempt
	for i := range entries {
		e := &entries[i]
		attempt := taskinfo.Attempt{Task: e.task, Outcome: e.Outcome, State: e.State, Duration: -1}
		if e.Started != 0 {
			attempt.Duration = time.Duration(max(e.Ended-e.Started, 0)) * time.Microsecond
		}
		attempts = append(attempts, attempt)
	}
	return attempts
}
