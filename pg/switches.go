package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// Switches is a set of cluster-wide switches. All are off in a new installation.
type Switches uint32

// The switches, in the order of switchNames.
const (
	PopsPaused Switches = 1 << iota
	PushesSpooled
)

var switchNames = []string{popMaintenance, "push_maintenance"}

// Has reports whether the switch is on.
func (s Switches) Has(which Switches) bool { return s&which != 0 }

// Switches returns the switches that are on.
func (d *DB) Switches(ctx context.Context) (on Switches, err error) {
	if err := d.pool.QueryRow(ctx, statement("switches_read"), switchNames).Scan(&on); err != nil {
		return 0, fmt.Errorf("read switches: %w", err)
	}
	return on, nil
}

// SetSwitches turns switches on and off in one transaction, and returns all that are on.
func (d *DB) SetSwitches(ctx context.Context, on, off Switches) (now Switches, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		for i, name := range switchNames {
			if !(on | off).Has(1 << i) {
				continue
			}
			if _, err := tx.Exec(ctx, statement("setting_write"), name, on.Has(1<<i)); err != nil {
				return err
			}
		}
		return tx.QueryRow(ctx, statement("switches_read"), switchNames).Scan(&now)
	})
	if err != nil {
		return 0, fmt.Errorf("set switches: %w", err)
	}
	return now, nil
}
