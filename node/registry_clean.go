package node

import (
	"context"

	"waggle/internal/changefeed"
	"waggle/pg"
)

// registryCleaner returns the batch of the job that deletes departed brokers and old change notices.
func (n *Node) registryCleaner(fenced *pg.Fenced) func(context.Context) (int64, bool, error) {
	var cleaner changefeed.Cleaner
	return func(ctx context.Context) (int64, bool, error) {
		brokers, more, err := fenced.CleanRegistry(ctx)
		if err != nil || more {
			return brokers, more, err
		}

		notices, more, err := cleaner.Clean(ctx, n.db, fenced)
		return brokers + notices, more, err
	}
}
