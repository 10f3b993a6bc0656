package outbox

import (
	"context"
	"math"
	"slices"
	"time"

	"waggle/feature/outbox/store"
	"waggle/pg"
)

const (
	// rescanEvery finds rows that were made pending again, and retries rows and topics that were locked.
	rescanEvery = 5 * time.Second
	// proveEvery is the number of rows between two attempts to raise the bound.
	proveEvery = 1000
	// provePause separates those attempts while the relay keeps up. Each reads pg_locks.
	provePause = 250 * time.Millisecond
	// fewRows is the number of waiting rows that polls may keep passing, and of rows that make a relay busy.
	fewRows = 32
	// maxHeld bounds the keys and rows that are held back. Beyond it, locked rows delay their whole batch.
	maxHeld = 2000
)

// scan keeps a lower bound for polls, so that they do not cross the dead rows that an old snapshot keeps. A transaction
// that can still commit a sequence below one already seen was a writer when that was seen. Once those writers have
// ended, the sequence is proven.
type scan struct {
	from, proven, candidate int64
	writers                 []string
	unproven                int
	since, rescanned        time.Time
	history                 pg.History
	// newest is the last sequence that was read, and provedAt the time of the last attempt to raise the bound.
	newest   int64
	provedAt time.Time
	// empty says that the last rescan found no row that a walk would have to pass.
	empty bool
	// recent counts the rows that were read since the last rescan, and earlier those of the period before.
	recent, earlier int
	// locked is reset together with from, so that no row passes a skipped one of its key.
	locked store.Skip
	// refusal is the error that keeps a locked topic from being stored, if there is one.
	refusal error
	// full has the queues that were at their size limit since the last rescan.
	full map[string]bool
	// skipsMore says that the last poll has added to locked for them, so that the next one reaches further rows.
	skipsMore bool
	// bulky lists the topics whose large rows have filled a batch, and passAt is when other topics may next pass them.
	bulky  []string
	passAt time.Time
}

func (s *scan) next(ctx context.Context, table store.Table) ([]*store.Row, error) {
	if time.Since(s.rescanned) > rescanEvery {
		if err := s.rescan(ctx, table); err != nil {
			return nil, err
		}
	}
	rows, err := s.pending(ctx, table, s.locked)
	if history := table.DB.History(); history != s.history { // a failover can reuse sequence numbers
		*s = scan{history: history}
		return nil, err
	}
	if err != nil || len(rows) == 0 {
		s.from = s.proven + 1
	}
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, s.catchUp(ctx, table)
	}
	s.newest = rows[len(rows)-1].Sequence
	s.recent += len(rows)
	s.from, s.since = min(rows[0].Sequence, s.proven+1), rows[0].ReadAt
	if hasReplayed(rows) { // more are likely to follow, and would be read twice
		s.from = 0
	}
	if s.unproven += len(rows); s.unproven >= proveEvery {
		s.unproven = 0
		err = s.prove(ctx, table, rows[len(rows)-1].Sequence)
	}
	return rows, err
}

// poll describes a read from a sequence on. A search by due time cannot use the bound, so it crosses the dead entry of
// every row that was relayed since the oldest snapshot. Only a relay with little traffic may search, and only instead
// of a walk below the usual bound: in a rescan, or when a scheduled row has become due.
func (s *scan) poll(from int64, skip store.Skip) store.Poll {
	poll := store.Poll{From: from, Since: s.since, Skip: skip}
	switch {
	case s.empty, s.recent+s.earlier >= fewRows:
		poll.SearchUpTo = 0
	case from <= 1:
		poll.SearchUpTo = math.MaxInt64
	default:
		poll.SearchUpTo = s.proven
	}
	return poll
}

// rescan lets the next poll start at the first row. It also moves the bound for later polls past rows that are
// scheduled
// for the future, which no batch would do.
func (s *scan) rescan(ctx context.Context, table store.Table) error {
	s.from, s.rescanned = 0, time.Now()
	s.locked, s.refusal, s.bulky = store.Skip{}, nil, nil
	s.full = nil
	s.recent, s.earlier = 0, s.recent

	// A busy relay never searches, so it need not know whether rows wait below the bound. Finding that out would cross
	// the dead entry of every row that was relayed since the oldest snapshot.
	var after int64
	if s.earlier >= fewRows {
		after = max(s.proven, 0)
	}
	last, err := table.Last(ctx, after)
	s.empty = err == nil && last == 0 && after == 0
	if err != nil || last-s.proven < fewRows {
		return err
	}
	return s.prove(ctx, table, last)
}

// catchUp raises the bound after an empty poll, so that a quiet relay does not keep crossing its last rows.
func (s *scan) catchUp(ctx context.Context, table store.Table) error {
	if s.newest-s.proven < fewRows || time.Since(s.provedAt) < provePause {
		return nil
	}
	return s.prove(ctx, table, s.newest)
}

func (s *scan) prove(ctx context.Context, table store.Table, seen int64) error {
	s.provedAt = time.Now()
	writers, err := table.Writers(ctx)
	if err == nil && !slices.ContainsFunc(writers, func(w string) bool { return slices.Contains(s.writers, w) }) {
		s.proven, s.candidate, s.writers = s.candidate, seen, writers
	}
	return err
}

// holdBack skips the rows that are not free, and all rows of their keys, until the next rescan. Their topics continue.
func (s *scan) holdBack(rows []*store.Row, free []int64) {
	slices.Sort(free)
	for _, row := range rows {
		_, isFree := slices.BinarySearch(free, row.Sequence)
		if isFree || len(s.locked.Keys)+len(s.locked.Sequences) >= maxHeld {
			continue
		}
		if row.Key == "" {
			s.locked.Sequences = append(s.locked.Sequences, row.Sequence)
		} else if !slices.Contains(s.locked.Keys, row.Key) {
			s.locked.Keys = append(s.locked.Keys, row.Key)
		}
		s.locked.Topics = slices.DeleteFunc(s.locked.Topics, func(topic string) bool { return topic == row.Topic })
	}
}
