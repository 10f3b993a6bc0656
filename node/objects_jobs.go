package node

import (
	"context"
	"errors"
	"fmt"

	"waggle/feature/tiering"
	"waggle/leader"
	"waggle/pg"
)

// startObjectJobs refuses another store than the recorded one. A broker without a store gets the jobs only if the
// database has one, and they then report that it is missing.
func (n *Node) startObjectJobs(ctx context.Context) error {
	var recorded string
	var err error
	if n.objects == nil {
		recorded, err = tiering.Location(ctx, n.db)
	} else {
		err = tiering.CheckLocation(ctx, n.db, n.objects.Store())
	}

	switch {
	case errors.Is(err, tiering.ErrOtherLocation):
		return &ConfigError{Flag: "object-store", Value: n.objects.Store().Location(), Cause: err.Error()}
	case err != nil:
		return &DatabaseError{Cause: fmt.Errorf("read the recorded object store: %w", err)}
	case n.objects == nil && recorded == "":
		return nil
	}

	n.tiering = tiering.New(n.featureEnv(), n.objects)
	if n.uploads != nil {
		reports := n.parts.start("fallback reports", n.tiering.FallbackReporter(n.startID, n.uploads.Fallback).Run)
		n.parts.undo("fallback reports", reports.stop)
	}
	return nil
}

// objectJobs returns no job in a cluster without an object store.
func (n *Node) objectJobs(fenced *pg.Fenced) []leader.Job {
	if n.tiering == nil {
		return nil
	}

	mover := n.tiering.Mover(fenced, func() { n.runner.Hurry("indexes") })
	return []leader.Job{
		{Name: "tier", Every: tiering.Every, Timeout: tiering.Timeout, Batch: mover.Run},
		{Name: "objects", Every: tiering.Every, Timeout: tiering.Timeout, Batch: n.tiering.Sweeper(fenced).Run},
	}
}
