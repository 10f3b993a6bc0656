package broker

import (
	"errors"

	"waggle/pg"
)

// The ack rules treat a leased replay as the only message of a partition of its own, at replayOffset. Acks for
// messages that the group has already committed count as being before it.
const replayOffset = 1

// ackReplay applies a set of acks to a locked cursor that holds a replay. inLog has the items' offsets in the log.
// The decision leaves the cursor's position alone, and has been written.
func ackReplay(tx *pg.AckTx, s *ackSet, group string, items []AckItem, inLog []resolved) (decision, error) {
	replay, err := leasedReplay(tx, s, group)
	if err != nil {
		return decision{}, err
	}

	list := make([]resolved, len(inLog))
	for k, i := range s.indexes {
		list[k] = inLog[k]
		switch {
		case storableText(items[i].TransactionID) == replay.TransactionID:
			list[k].offset = replayOffset
		case inLog[k].offset >= 0:
			list[k].offset = replayOffset - 1
		}
	}

	state := cursorState{committed: replayOffset - 1, batchEnd: replayOffset, live: true, retry: replay.Failures}
	d := s.queue.options.decide(state, list)
	switch {
	case d.bury >= 0:
		err = tx.SettleReplay(replay, d.cause)
	case d.committed == replayOffset:
		err = tx.SettleReplay(replay, "")
	case d.release:
		replay.Failures = d.retry
		if d.recount {
			replay.Attempts = d.retry
		}
		err = tx.RetryReplay(replay, d.delay)
	}

	d.replayBuried = d.bury >= 0
	d.bury = -1
	d.committed = tx.Cursor.Committed
	d.signalled = true // what the log has after the cursor was waiting for this lease
	return d, err
}

// ackExpiredReplay serves acks without a lease that name a replay whose lease has ended. A completed one settles it,
// and no ack of it applies to the log. It returns the items' places in the set, and removes their offsets from inLog.
func ackExpiredReplay(tx *pg.AckTx, s *ackSet, group string, items []AckItem, inLog []resolved) ([]int, error) {
	if tx.Cursor.Live || !s.queue.groupLimits[tx.Cursor.Group].Replays {
		return nil, nil
	}
	replay, err := tx.FirstReplay(s.partition.id, group)
	if replay == nil || replay.Attempts == 0 {
		return nil, err
	}

	var places []int
	completed := false
	for k, i := range s.indexes {
		if storableText(items[i].TransactionID) == replay.TransactionID {
			places = append(places, k)
			inLog[k].offset = -1
			completed = completed || items[i].Status == AckCompleted
		}
	}
	if completed {
		err = tx.SettleReplay(replay, "")
	}
	return places, err
}

// accept reports success for the items at the places.
func (d *decision) accept(places []int) {
	for _, k := range places {
		d.results[k] = AckResult{Success: true}
	}
}

func leasedReplay(tx *pg.AckTx, s *ackSet, group string) (*pg.Replay, error) {
	replay, err := tx.LeasedReplay(s.partition.id, group)
	if err == nil && replay == nil {
		err = errStaleLease
	}
	return replay, err
}

// advanceReplay is advance for a cursor that holds a replay.
func (s *bundleSet) advanceReplay(tx *pg.AckTx, c *Cycle, answer *CycleAnswer) error {
	replay, err := leasedReplay(tx, &s.ackSet, s.group)
	if err != nil {
		return rejectStale(err)
	}

	s.decision = decision{committed: s.cursor.Committed, retry: s.cursor.Retry, bury: -1, signalled: true}
	switch {
	case !c.Ack.OK:
		err = tx.RetryReplay(replay, 0)
	case c.Release || c.Ack.Count > 0:
		answer.Count = 1
		err = tx.SettleReplay(replay, "")
	default:
		return nil
	}

	s.decision.release = true
	answer.LeaseReleased = true
	return err
}

// decideReplay is decide for a cursor that holds a replay.
func (s *bundleSet) decideReplay(tx *pg.AckTx, acks []AckItem, inLog []resolved) (err error) {
	if s.decision, err = ackReplay(tx, &s.ackSet, s.group, acks, inLog); err != nil {
		return rejectStale(err)
	}
	return s.checkResults()
}

func rejectStale(err error) error {
	if errors.Is(err, errStaleLease) {
		return rejected(errLease)
	}
	return err
}
