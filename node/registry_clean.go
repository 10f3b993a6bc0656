package node

import (
	"context"

	jobstore "waggle/feature/job/store"
	"waggle/pg"
	"waggle/pg/changefeed"
)

// registryCleaner returns the batch of the job that deletes departed brokers and old change notices.
func (n *Node) registryCleaner(fenced *pg.Fenced) func(context.Context) (int64, bool, error) {
	var cleaner changefeed.Cleaner
	return func(ctx context.Context) (int64, bool, error) {
		seeks, more, err := jobstore.ForgetSeeks(ctx, n.db)
		if err != nil || more {
			return seeks, more, err
		}

		brokers, more, err := fenced.CleanRegistry(ctx)
		if err != nil || more {
			return seeks + brokers, more, err
		}

		notices, more, err := cleaner.Clean(ctx, n.db, fenced)
		return seeks + brokers + notices, more, err
	}
}
