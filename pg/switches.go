package pg

import (
	"context"
	"fmt"

	"waggle/internal/domain/switches"

	"github.com/jackc/pgx/v5"
)

// Switches returns the switches that are on.
func (d *DB) Switches(ctx context.Context) (on switches.Set, err error) {
	if err := d.pool.QueryRow(ctx, statement("switches_read"), switches.Names).Scan(&on); err != nil {
		return 0, fmt.Errorf("read switches: %w", err)
	}
	return on, nil
}

// SetSwitches turns switches on and off in one transaction, and returns all that are on.
func (d *DB) SetSwitches(ctx context.Context, on, off switches.Set) (now switches.Set, err error) {
	err = d.write(ctx, func(tx pgx.Tx) error {
		for i, name := range switches.Names {
			if !(on | off).Has(1 << i) {
				continue
			}
			if err := auditSwitch(ctx, tx, name, on.Has(1<<i)); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, statement("setting_write"), name, on.Has(1<<i)); err != nil {
				return err
			}
		}
		return tx.QueryRow(ctx, statement("switches_read"), switches.Names).Scan(&now)
	})
	if err != nil {
		return 0, fmt.Errorf("set switches: %w", err)
	}
	return now, nil
}
