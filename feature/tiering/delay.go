package tiering

import (
	"context"
	"fmt"
	"time"

	"waggle/feature/tiering/store"
	"waggle/pg"
)

// The bounds of the delete delay.
const (
	MinDeleteDelay = 10 * time.Second
	MaxDeleteDelay = 100 * 365 * 24 * time.Hour
)

// DeleteDelay returns how long an unused object is kept.
func DeleteDelay(ctx context.Context, db *pg.DB) (time.Duration, error) {
	state, err := store.ReadState(ctx, db)
	if err != nil {
		return 0, err
	}
	return state.Delay, nil
}

// SetDeleteDelay changes the delay, in whole seconds. A longer one applies to all objects, and a shorter one only to
// those that become unused afterwards.
func SetDeleteDelay(ctx context.Context, db *pg.DB, delay time.Duration) error {
	if delay < MinDeleteDelay || delay > MaxDeleteDelay {
		return fmt.Errorf("the delete delay must be between %s and 100 years", MinDeleteDelay)
	}

	ctx = pg.OneHistory(ctx)
	old, err := DeleteDelay(ctx, db)
	if err != nil {
		return err
	}
	if delay < old {
		if err := markAll(ctx, db); err != nil {
			return fmt.Errorf("mark the objects that are unused already: %w", err)
		}
	}
	return store.SetDelay(ctx, db, delay.Round(time.Second))
}

func markAll(ctx context.Context, db *pg.DB) error {
	for after := int64(0); ; {
		page, err := store.UnusedPage(ctx, db, after)
		if err != nil {
			return err
		}

		_, err = store.Mark(ctx, db, page.IDs, time.Time{})
		if err != nil || page.Next == 0 {
			return err
		}
		after = page.Next
	}
}
