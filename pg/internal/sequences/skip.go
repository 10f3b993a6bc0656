package sequences

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/jackc/pgx/v5"
)

const (
	// minSkipped is the least number of IDs that Skip leaves out. The most is twice that.
	minSkipped = 100_000
	// skipLimit is half of the partition IDs that fit into a message ID. Repeated crashes must not use up the rest.
	skipLimit = 1 << 33
)

// Skip leaves out the IDs that a failover or restore may have taken back. Clients still hold them, as topic and
// partition IDs, and they must not come to name another queue.
//
// The distance is random, so that two restores of one backup continue at different IDs. Drawing the values needs only
// the usage privilege, and cannot move a sequence backwards.
func Skip(ctx context.Context, tx pgx.Tx) error {
	distance := minSkipped + rand.IntN(minSkipped)
	if _, err := tx.Exec(ctx, sql("skip"), once, distance, int64(skipLimit)); err != nil {
		return fmt.Errorf("skip lost IDs: %w", err)
	}
	return nil
}
