package pg

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/audit"
)

// ErrUnknownOutcome says that nobody can tell any more whether the flush was committed.
var ErrUnknownOutcome = audit.ErrUnknownOutcome

// outcomePatience is how long a lost commit is asked for while the server is still busy with it.
const outcomePatience = 15 * time.Second

// doubt is a transaction whose commit got no answer.
type doubt struct {
	xid   int64
	began time.Time // by the server's clock; needed for appends only
	on    server
	cause error
}

// recover asks a server what became of it.
func (d *DB) recover(f *Flush, in doubt) (*Flushed, error) {
	ctx, cancel := context.WithTimeout(context.Background(), outcomePatience)
	defer cancel()
	lost := time.Now()
	delays := reconnectRetry.Start()
	for {
		result, err := d.askOutcome(ctx, f, in)
		switch {
		case err == nil && result != nil:
			return result, nil
		case errors.Is(err, errRolledBack):
			return nil, fmt.Errorf("%w: %w", err, in.cause)
		case errors.Is(err, ErrUnknownOutcome):
			return nil, fmt.Errorf("%w: %w", err, in.cause)
		case Unreachable(err) && !d.awaitsOutcome(lost):
			return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, in.cause)
		}
		if delays.Wait(ctx) != nil {
			return nil, fmt.Errorf("%w: %w", ErrUnknownOutcome, in.cause)
		}
	}
}

// errRolledBack is the certainty that nothing was written.
var errRolledBack = errors.New("rolled back")

// askOutcome returns nil, nil while the transaction is still in progress.
func (d *DB) askOutcome(ctx context.Context, f *Flush, in doubt) (*Flushed, error) {
	conn, err := d.flushes.Acquire(ctx) // the one that broke has left its place
	if err != nil {
		return nil, err
	}
	defer conn.Release()
	now, status, err := askServer(ctx, conn.Conn(), in)
	switch {
	case neverGiven(err):
		return nil, errRolledBack
	case err != nil:
		return nil, err
	case now.Identity != in.on.Identity || status == nil:
		return nil, ErrUnknownOutcome
	case *status == "aborted":
		return nil, errRolledBack
	case *status != "committed":
		return nil, nil
	}
	if !f.Relaxed {
		if err := settle(ctx, conn); err != nil {
			return nil, err
		}
	}
	result := &Flushed{Recovered: true}
	wrote, err := f.written(ctx, conn, in, result)
	if err != nil {
		return nil, err
	}
	// Another transaction may have been given the id since. That has done nothing for f unless it wrote to the same partitions.
	if in.on.crashed(now.life) && (wrote || len(f.Appends) == 0) {
		return nil, ErrUnknownOutcome
	}
	return result, nil
}

// written finds what the transaction has appended, and tells whether there is anything.
func (f *Flush) written(ctx context.Context, db Querier, in doubt, result *Flushed) (wrote bool, err error) {
	if len(f.Appends) == 0 {
		return false, nil
	}
	var ids []int64
	for _, p := range f.parts() {
		ids = append(ids, p.Partition)
		result.Appendings = append(result.Appendings, Appending{Partition: p.Partition, Outcome: Skipped})
	}
	missing := map[int64]int{}
	for _, a := range f.Appends {
		missing[a.Partition]++
	}
	emptied := map[int64]bool{}
	var partition, base int64
	var createdAt time.Time
	var ours bool
	columns := []any{&partition, &base, &createdAt, &ours}
	err = forEach(ctx, db, "flush_written", []any{in.xid, ids, in.began}, columns, func() error {
		if !ours {
			emptied[partition] = true
			return nil
		}
		wrote = true
		missing[partition]--
		for i := range result.Appendings {
			if a := &result.Appendings[i]; a.Partition == partition && a.Outcome == Skipped {
				a.Outcome, a.Base, a.CreatedAt = Appended, base, createdAt.UTC()
			}
		}
		return nil
	})
	if err != nil {
		return false, err
	}
	for partition := range emptied {
		if missing[partition] > 0 {
			return wrote, fmt.Errorf("%w: retention, compaction or tiering has since modified the "+
				"partition", ErrUnknownOutcome)
		}
	}
	return wrote, nil
}

// floorRaised recognises the fence of flush_gate before any class of error.
func floorRaised(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "22P02" && strings.Contains(refused.Message, "WG0023")
}

// Class tells what a failed transaction means for what it carried.
type Class int

// Classes of failure. Whole is retried or failed as one; Split may be one item's fault, so the items are tried apart;
// Contended is worth trying again as it is.
const (
	Whole Class = iota
	Split
	Contended
)

// Classify sorts an error by SQLSTATE class. What is known to be rolled back because its connection broke is worth
// another try: the next one finds out whether the server is there.
func Classify(err error) Class {
	if errors.Is(err, errRolledBack) {
		return Contended
	}
	var refused *pgconn.PgError
	if !errors.As(err, &refused) {
		return Whole
	}
	switch refused.Code[:2] {
	case "21", "22", "23", "54":
		return Split
	case "40", "55":
		return Contended
	default:
		return Whole
	}
}

// MayPass tells whether a failure to use the database may end by itself. A wrong password does not.
func MayPass(err error) bool {
	var refused *pgconn.PgError
	if !errors.As(err, &refused) {
		return true
	}
	switch refused.Code[:2] {
	case "28", "3D", "42": // authentication, no such database, rights
		return false
	default:
		return true
	}
}
