package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

var readGroup = statements.Text("read_group")

// Locked is a group's row as read under its lock.
type Locked struct {
	// Now is the server's time after the lock was granted.
	Now time.Time
	// Generation rises when the group's open messages or settings are changed outside a round.
	Generation int64
	// Keyed says that the group uses key delivery.
	Keyed bool
	// Paused is the group's setting.
	Paused bool
	// MaxInFlight is the group's setting.
	MaxInFlight int
	// RatePerSecond is the group's setting.
	RatePerSecond float64
	// RateTokens is the balance of the rate limit at RateAt.
	RateTokens float64
	// RateAt is nil before the first delivery under a rate limit.
	RateAt *time.Time
	// QueueVersion is the version of the queue's options.
	QueueVersion int64
	// Options is nil if the caller already has this version.
	Options []byte
	// NewReplays says that the group has replays which are not open messages yet.
	NewReplays bool
	// ReplayBound is at the first of those, or else before all that will be added.
	ReplayBound
}

// Since is what a cached state already contains.
type Since struct {
	// Version is that of the last change.
	Version int64
	// LastID is that of the last row.
	LastID int64
}

// Lock is the first round trip of a transaction on a group.
type Lock struct {
	// Group is the group's row ID.
	Group int64
	// QueueVersion is that of the cached options, or 0.
	QueueVersion int64
	// Since is nil if no state is cached.
	Since *Since
	// BalancesSince is nil unless the cached state has a task with a rate.
	BalancesSince *BalancesSince
	// Share, unless it is nil, is queued after the group's lock.
	Share *Share
	// Replays is where the search for new replays begins.
	Replays ReplayBound
	// Wanted are partitions whose positions are read too.
	Wanted []Wanted
	// InlineSize is the size up to which their segments come with bodies, if there are few.
	InlineSize int
	// Form is that of the cached settings.
	Form

	// Locked is nil afterwards if the group does not exist.
	Locked *Locked
	// Changes are those from Since.Version on, in order.
	Changes []Logged
	// Rows are those inserted after Since.LastID that still exist.
	Rows []Row
	// Positions has an entry for each of Wanted.
	Positions []Position
	// Balances are those after BalancesSince, oldest first. Only Queue reads them.
	Balances []Usage
}

// Queue adds the statements to a batch, which fills in the results.
func (l *Lock) Queue(batch *pgx.Batch) {
	batch.Queue(statements.Text("lock_group"), l.Group)
	if since := l.BalancesSince; since != nil {
		queueUsage(batch, &l.Balances, "read_balances", l.Group, since.Generation, since.Version)
	}
	if l.Share != nil {
		l.Share.Queue(batch)
	}
	l.QueueUnlocked(batch)
}

// QueueUnlocked is Queue without the lock. The changes are then at least as new as the positions, and the group's row
// is newer than both.
func (l *Lock) QueueUnlocked(batch *pgx.Batch) {
	if len(l.Wanted) > 0 {
		arguments := positionArguments(l.Group, l.Wanted, l.InlineSize)
		batch.Queue(readPositions.text(l.Form), arguments...).Query(func(rows pgx.Rows) (err error) {
			l.Positions, err = scanPositions(rows, l.Wanted)
			return err
		})
	}

	if l.Since != nil {
		queueChanges(batch, l.Form, l.Group, *l.Since, &l.Changes, &l.Rows)
	}

	read := batch.Queue(readGroup, l.Group, l.QueueVersion, l.Replays.ReplayedAt, l.Replays.ReplayID)
	read.Query(func(rows pgx.Rows) (err error) {
		l.Locked, err = pgx.CollectOneRow(rows, pgx.RowToAddrOfStructByPos[Locked])
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		return err
	})
}

// PeekRate reads a group's row without a lock. It returns pg.ErrNoGroup if there is none.
func PeekRate(ctx context.Context, db *pg.DB, group int64) (*Locked, error) {
	return oneGroup(pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[Locked], readGroup, group, nil, nil, nil))
}

// LockRate locks and reads a group's row. It returns pg.ErrNoGroup if there is none.
func LockRate(ctx context.Context, tx pg.Tx, group int64) (*Locked, error) {
	if _, err := tx.Exec(ctx, statements.Text("lock_group"), group); err != nil {
		return nil, fmt.Errorf("lock group: %w", err)
	}
	return oneGroup(pg.Collect(ctx, tx, pgx.RowToAddrOfStructByPos[Locked], readGroup, group, nil, nil, nil))
}

func oneGroup(found []*Locked, err error) (*Locked, error) {
	if err != nil {
		return nil, fmt.Errorf("read group: %w", err)
	}
	if len(found) == 0 {
		return nil, pg.ErrNoGroup
	}
	return found[0], nil
}

// WriteRate stores the balance of a locked group's rate limit.
func WriteRate(ctx context.Context, tx pg.Tx, group int64, tokens float64, at time.Time) error {
	_, err := tx.Exec(ctx, statements.Text("write_rate"), group, tokens, at)
	return err
}

// QueueRate is WriteRate as part of a bundle's commit.
func QueueRate(tx *pg.BundleTx, group int64, tokens float64, at time.Time) {
	tx.Queue(statements.Text("write_rate"), group, tokens, at)
}

// RoundStatements returns the texts that nearly every ordinary round of the form sends, besides DirectStatements.
func RoundStatements(form Form) []string {
	texts := []string{statements.Text("lock_group"), readGroup, readPositions.text(form), insertRows.text(form)}
	for _, name := range []string{"read_bodies", "write_change", "lock_cursors", "write_cursors"} {
		texts = append(texts, statements.Text(name))
	}
	return texts
}
