package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Beacon is a beacon that the database has recorded.
type Beacon struct {
	// Name is its name in the store.
	Name string
	// Inherited says that it dates from before a restart, failover or copy of the database.
	Inherited bool
}

// InsertBeacon must precede the beacon's upload.
func InsertBeacon(ctx context.Context, w Writer, name string, delay time.Duration) error {
	return exec(ctx, w, sql("insert_beacon"), name, delay)
}

// KnownBeacons returns the recorded ones among the listed beacons of a folder, and forgets old ones that are gone.
func KnownBeacons(ctx context.Context, w Writer, folder string, listed []string) (known []Beacon, err error) {
	err = write(ctx, w, func(ctx context.Context, tx pg.Tx) error {
		if _, err := tx.Exec(ctx, sql("forget_beacons"), folder, listed); err != nil {
			return err
		}
		known, err = pg.Collect(ctx, tx, pgx.RowToStructByPos[Beacon], sql("known_beacons"), listed)
		return err
	})
	return known, err
}
