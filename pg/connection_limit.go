package pg

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"waggle/internal/storage/connshare"
	"waggle/pg/schema"
)

const (
	// sessionConns are outside the pools: the leader session or a migration, and the second connection of its pooler test.
	sessionConns = 2
	// MinConnectionCap is the lowest Config.ConnectionCap at which no pool has to close its last connection for
	// another use: one for each of the four pools, one that they share, and two outside the pools.
	MinConnectionCap = 4 + 1 + sessionConns
)

// poolCap is the part of ConnectionCap that the pools share, or zero without a cap.
func (c Config) poolCap() int {
	if c.ConnectionCap == 0 {
		return 0
	}
	return max(c.ConnectionCap-sessionConns, connshare.Minimum-1)
}

// forSession returns the context in which to open a session. The smallest cap has no slot for the pooler test, which
// then borrows one.
func (d *DB) forSession(ctx context.Context) context.Context {
	if d.config.ConnectionCap == connshare.Minimum {
		return d.group.Lend(ctx)
	}
	return ctx
}

// DialLeader opens a leader session. At the server's connection limit, the pools give up spare connections for it.
func (d *DB) DialLeader(ctx context.Context, config LeaderConfig) (session *LeaderSession, err error) {
	err = d.group.ConnectOutside(ctx, func() error {
		session, err = DialLeader(d.forSession(ctx), config)
		return err
	})
	if err == nil {
		session.cluster = d.cluster.Load()
	}
	return session, err
}

// BuildIndexes runs schema.BuildIndexes within the connection cap. Its session exists alongside the leader's, so it
// borrows a slot from the pools.
func (d *DB) BuildIndexes(ctx context.Context, logger *zap.Logger) (built int64, err error) {
	release, err := d.group.Borrow(ctx)
	if err != nil {
		return 0, fmt.Errorf("build indexes: %w", err)
	}
	defer release()
	err = d.group.ConnectOutside(ctx, func() error {
		built, err = schema.BuildIndexes(d.forSession(ctx), d.DirectURL(), logger)
		return err
	})
	return built, err
}
