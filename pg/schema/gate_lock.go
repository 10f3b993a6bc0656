package schema

import (
	"context"
	"errors"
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
func (m *Migration) underGateLock(ctx context.Context, a *applier, do func(pgx.Tx) error) error {
	began := time.Now()
	if err := a.setLockTimeout(ctx, gateLockTimeout); err != nil {
		return err
	}
	delays := gateRetry.Start()
	for {
		var inTheWay []string
		err := pgx.BeginFunc(ctx, m.conn, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, sqlText("gate_lock")); err != nil {
				return err
			}
			return do(tx)
		})
		if !metLock(err) {
			return err
		}
		if inTheWay, err = holders(ctx, m.conn, []string{"gate"}, 0); err != nil {
			return err
		}
		if waited := time.Since(began); waited > m.options.gatePatience {
			return &LockedError{What: a.name().Table("gate"), Waited: waited, Holders: inTheWay}
		}
		m.options.Logger.Warn("the schema change is waiting for write transactions; retrying",
			zap.String("code", "WG0027"), zap.Strings("holders", inTheWay))
		if delays.Wait(ctx) != nil {
			locked := &LockedError{What: a.name().Table("gate"), Waited: time.Since(began), Holders: inTheWay}
			return errors.Join(context.Cause(ctx), locked)
		}
	}
}
