package ackrule

// Ended counts the attempts that a decision ends, for statistics.
type Ended struct {
	// Passed counts the offsets that were completed. An ack also completes the offsets before its own.
	Passed int64
	// Named counts those of them that have an ack of their own.
	Named int64
	// Failed is 1 if a message failed. Those after it are delivered again, whatever their acks say.
	Failed int64
}

func countEnded(c Cursor, items []Item, d *Decision) Ended {
	ended := Ended{Passed: max(d.Committed-c.Committed, 0)}
	if c.Conflates {
		ended.Passed = min(ended.Passed, 1)
	}

	signal := int64(-1)
	if d.Signalled {
		signal = firstSignal(c, items)
	}
	if d.Signalled && d.Committed == signal {
		ended.Passed-- // given up, not completed
	}

	for i := range items {
		switch item := &items[i]; {
		case item.Offset <= c.Committed:
		case item.Status == Completed && item.Offset <= d.Committed:
			ended.Named++
		case item.Offset == signal && (item.Status == Failed || item.Status == DLQ):
			ended.Failed = 1
		}
	}
	ended.Named = min(ended.Named, ended.Passed)
	return ended
}
