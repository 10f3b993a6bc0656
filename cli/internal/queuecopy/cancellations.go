package queuecopy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"waggle/client"
)

// listCancelled returns nothing if the group does not exist.
func (r groupReader) listCancelled(ctx context.Context) (map[string][]int64, error) {
	cancelled, err := r.listOpen(ctx, "", client.OpenCancelled)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	return cancelled, err
}

// copyCancellations cancels the messages that the source has cancelled but not passed. The others count as settled.
func (g *groupCopy) copyCancellations(ctx context.Context, partition string) error {
	for _, offset := range g.checkpoints[partition].translateCopied(g.source.cancelled[partition]) {
		if _, done := slices.BinarySearch(g.target.cancelled[partition], offset); done {
			continue
		}

		if _, err := g.queue.To.CancelJob(ctx, g.jobAt(partition, offset)); err != nil {
			return fmt.Errorf("cancel target offset %d: %w; do not start the target's consumers until a copy "+
				"succeeds, or they run cancelled jobs", offset, err)
		}
	}
	return nil
}
