package pop

import (
	"context"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// groupFinder reads the groups of concurrent pops together.
type groupFinder struct {
	rows    *process.Batcher[pg.GroupKey, pg.Group]
	settles *process.Batcher[struct{}, struct{}]
}

func newGroupFinder(db *pg.DB) groupFinder {
	settleAll := func(ctx context.Context, pops []struct{}) ([]struct{}, error) {
		_, settle := db.SettleAfter(ctx)
		return pops, settle()
	}
	return groupFinder{rows: process.NewBatcher(db.FindGroups), settles: process.NewBatcher(settleAll)}
}

// find reports false if the group has no row.
func (f groupFinder) find(ctx context.Context, q *catalog.Queue, name string) (pg.Group, bool, error) {
	group, err := f.rows.Get(ctx, pg.GroupKey{Queue: q.ID, Name: name})
	return group, group.ID != 0, err
}

// settle waits until the synchronous standbys have what find has read with the context.
func (f groupFinder) settle(ctx context.Context) error {
	_, err := f.settles.Get(ctx, struct{}{})
	return err
}
