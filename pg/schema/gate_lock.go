package schema

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/internal/lib/retry"
)

const (
	gateLockTimeout = 200 * time.Millisecond
	// gatePatience bounds the tries. A writer's transaction is short, so whoever is in the way for that long is no writer.
	gatePatience = 30 * time.Second
)

// gateRetry waits between one and two lock timeouts.
var gateRetry = retry.Policy{Initial: gateLockTimeout * 3 / 2, Max: gateLockTimeout * 3 / 2, Jitter: 1.0 / 3}

// underGateLock runs do in a transaction that holds the gate exclusively, so that no writing transaction is in flight
// meanwhile. It stands in the lock's queue for a fifth of a second at most, because all writers stand behind it there; between
// two tries they run for at least as long.
func (a *applier) underGateLock(ctx context.Context, do func(pgx.Tx) error) error {
	began := time.Now()
	if err := a.setLockTimeout(ctx, gateLockTimeout); err != nil {
		return err
	}
	delays := gateRetry.Start()
	for {
		var inTheWay []string
		err := pgx.BeginFunc(ctx, a.conn, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, sqlText("gate_lock")); err != nil {
				return err
			}
			return do(tx)
		})
		if !metLock(err) {
			return err
		}
		if inTheWay, err = holders(ctx, a.conn, []string{"gate"}, 0); err != nil {
			return err
		}
		if waited := time.Since(began); waited > a.options.gatePatience {
			return &LockedError{What: a.name().Table("gate"), Waited: waited, Holders: inTheWay}
		}
		a.options.Logger.Warn("the schema change is waiting for write transactions; retrying",
			zap.String("code", "WG0027"), zap.Strings("holders", inTheWay))
		if delays.Wait(ctx) != nil {
			locked := &LockedError{What: a.name().Table("gate"), Waited: time.Since(began), Holders: inTheWay}
			return errors.Join(context.Cause(ctx), locked)
		}
	}
}

// raiseFloor shuts out all builds that do not know the step. A writer of an older build that is in the middle of a
// transaction is waited for; whoever begins one after this finds the floor in it.
func (a *applier) raiseFloor(ctx context.Context, floor int) error {
	err := a.underGateLock(ctx, func(tx pgx.Tx) error {
		if err := blockedBy(ctx, tx, floor); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, sqlText("gate_raise"), floor)
		return err
	})
	if err != nil {
		return fmt.Errorf("raise floor to step %d: %w", floor, err)
	}
	a.logger.Info("minimum compatible version raised", zap.Int("step", floor))
	return nil
}
