package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// ResumeFlow makes the flow of a dead letter, if it has one, wait for the copy that the transaction has appended.
func ResumeFlow(ctx context.Context, tx Tx, letter *ListedDeadLetter, partition, offset int64) error {
	original := ReplayLetter{Partition: letter.PartitionID, Group: letter.Group, Offset: letter.Offset}
	return resumeFlows(ctx, tx, letter.QueueID, []ReplayLetter{original}, &partition, &offset)
}

// resumeFlows makes flows wait again for their replayed jobs. Those keep their places if the new one is nil.
func resumeFlows(
	ctx context.Context, tx Tx, queue int64, letters []ReplayLetter, newPartition, newOffset *int64,
) error {
	var groups []string
	var partitions, offsets []int64
	for i := range letters {
		groups = append(groups, letters[i].Group)
		partitions = append(partitions, letters[i].Partition)
		offsets = append(offsets, letters[i].Offset)
	}

	locked, err := Collect(ctx, tx, pgx.RowTo[bool], statement("replay_lock_flows"), queue, groups, partitions, offsets)
	if len(locked) == 0 {
		return err
	}
	_, err = tx.Exec(ctx, statement("replay_resume_flows"), queue, groups, partitions, offsets, newPartition, newOffset)
	return err
}

// refuseFlows keeps a group's mode while flows need it. It must run after the group has got its new ID: that waits for
// the flows that are being submitted.
func refuseFlows(ctx context.Context, tx Tx, queue, group int64) error {
	names, err := Collect(ctx, tx, pgx.RowTo[string], statement("settings_group_name"), group)
	if len(names) == 0 {
		return err
	}

	var has bool
	if err := tx.QueryRow(ctx, statement("settings_has_flows"), queue, names[0]).Scan(&has); err != nil || !has {
		return err
	}
	return fmt.Errorf("%w: running or failed flows have jobs for the group; let them complete, or cancel them",
		ErrDeliveryChange)
}
