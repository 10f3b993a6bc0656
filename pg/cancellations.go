package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// mayHaveCancellations reports whether a job of the locked group has ever been cancelled.
func mayHaveCancellations(ctx context.Context, tx pgx.Tx, group int64) (cancels bool, err error) {
	if !TracksMessages(group) {
		return false, nil
	}
	err = tx.QueryRow(ctx, statement("cancellations_possible"), group).Scan(&cancels)
	return cancels, err
}

// refuseCancellations fails if partition delivery would run a cancelled job of the locked group.
func refuseCancellations(ctx context.Context, tx pgx.Tx, group int64) error {
	cancels, err := mayHaveCancellations(ctx, tx, group)
	if err != nil || !cancels {
		return err
	}

	var pending bool
	if err := tx.QueryRow(ctx, statement("cancellations_pending"), group).Scan(&pending); err != nil {
		return fmt.Errorf("check cancellations: %w", err)
	}
	if pending {
		return fmt.Errorf("%w: cancelled jobs would be delivered; let the group's workers pass them first",
			ErrDeliveryChange)
	}
	return nil
}

// forgetCancellations lets the locked group read its cancelled messages in the partitions again.
func forgetCancellations(ctx context.Context, tx pgx.Tx, group int64, partitions nameRange) error {
	cancels, err := mayHaveCancellations(ctx, tx, group)
	if err != nil || !cancels {
		return err
	}

	_, err = tx.Exec(ctx, statement("cancellations_forget"), group, partitions.from, partitions.inclusive,
		partitions.to)
	return err
}
