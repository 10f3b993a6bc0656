package delivery

import (
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
)

// A row of limit_log is kept until its balances have refilled, which takes days for a large quota. Every load would
// have to read all those rows, so rounds delete the ones whose balances have all been replaced.

const (
	// lastingAfter is the lifetime from which a row is not left to the leader.
	lastingAfter = 5 * time.Minute
	// replacedPerRound bounds the rows that one round deletes.
	replacedPerRound = 1000
)

// lastingRows follows such rows.
type lastingRows struct {
	// rowOf has the row with a gate's latest balance, if that is one of them.
	rowOf map[gate]*lastingRow
	// replaced are those that are no gate's any more.
	replaced []*lastingRow
}

type lastingRow struct {
	version int64
	at      time.Time
	gates   int
}

// noteRow takes each row that is read, oldest first.
func (l *lastingRows) noteRow(read store.Usage) {
	row := &lastingRow{version: read.Version, at: read.At, gates: len(read.Balances)}
	for g := range read.Balances {
		l.forgetBalance(g)
		if read.FullAt.Sub(read.At) > lastingAfter {
			l.rowOf[g] = row
		}
	}
}

// forgetBalance follows the replacement or the refill of a gate's balance.
func (l *lastingRows) forgetBalance(g gate) {
	row := l.rowOf[g]
	if row == nil {
		return
	}

	delete(l.rowOf, g)
	row.gates--
	if row.gates == 0 && len(l.replaced) < MaxOpen {
		l.replaced = append(l.replaced, row)
	}
}

// takeReplaced returns the versions of some replaced rows, once all brokers have had time to read their waiters.
func (l *lastingRows) takeReplaced(now time.Time) (versions []int64) {
	for _, row := range l.replaced {
		if len(versions) == replacedPerRound || now.Sub(row.at).Abs() < waitersKept {
			break
		}
		versions = append(versions, row.version)
	}
	l.replaced = slices.Delete(l.replaced, 0, len(versions))
	return versions
}
