package node

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/mesh"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
)

const (
	// frozenAfter is how long a silent broker with locks must have sent no statement before it seems frozen.
	frozenAfter = time.Second
	// confirmFrozenAfter is how long it then has to send one, and a server that was paused to read one.
	confirmFrozenAfter = 200 * time.Millisecond
	// stuckAfter is how long the registry must have missed a dead broker before a single waiting session is ended.
	stuckAfter = 2 * heartbeatEvery
)

// lockCheck frees the locks of a broker that has stopped in the middle of a transaction. Its connections stay open as
// long as its process exists.
//
// A frozen broker is silent on all its sessions, which shows within about a second. The slower rule for dead brokers
// covers what that cannot: a name that two processes share, and transactions that have only read.
type lockCheck struct {
	db     *pg.DB
	logger *zap.Logger

	// suspected are the brokers that seemed frozen in the last run.
	suspected []pgcluster.FrozenBroker
	failing   bool
}

func (c *lockCheck) reset() { c.suspected = nil }

func (c *lockCheck) run(ctx context.Context, silent []mesh.Silence) time.Duration {
	err := errors.Join(c.checkFrozen(ctx, silent), c.checkDead(ctx, silent))
	if err != nil && !c.failing && !errors.Is(ctx.Err(), context.Canceled) {
		c.logger.Warn("could not check the sessions of dead brokers", zap.String("code", "WG0209"), zap.Error(err))
	}
	c.failing = err != nil

	if len(c.suspected) > 0 {
		return confirmFrozenAfter
	}
	return 0
}

// checkFrozen either acts on the last run's findings or makes new ones. So a peer whose sessions this role may not end
// is checked at the usual interval.
func (c *lockCheck) checkFrozen(ctx context.Context, silent []mesh.Silence) (err error) {
	suspected := c.suspected
	c.reset()
	if len(suspected) == 0 {
		c.suspected, err = pgcluster.FindFrozen(ctx, c.db, startIDs(silent), frozenAfter)
		return err
	}

	for _, broker := range suspected {
		ended, err := pgcluster.EndFrozen(ctx, c.db, broker)
		if err != nil {
			return err
		}
		for _, session := range ended {
			c.logger.Warn("session of a frozen broker ended", zap.String("code", "WG0212"),
				zap.Inline(sessionFields(session)))
		}
	}
	return nil
}

func (c *lockCheck) checkDead(ctx context.Context, silent []mesh.Silence) error {
	var dead []uuid.UUID
	for _, peer := range silent {
		if peer.Dead {
			dead = append(dead, peer.StartID)
		}
	}
	if len(dead) == 0 {
		return nil
	}

	ended, err := pgcluster.EndStuckSessions(ctx, c.db, dead, stuckAfter)
	for _, session := range ended {
		c.logger.Warn("session of a dead broker ended", zap.String("code", "WG0210"),
			zap.Inline(sessionFields(session)))
	}
	return err
}

func startIDs(peers []mesh.Silence) []uuid.UUID {
	ids := make([]uuid.UUID, len(peers))
	for i, peer := range peers {
		ids[i] = peer.StartID
	}
	return ids
}

// sessionFields returns the log fields of a session.
func sessionFields(session pgcluster.StuckSession) zapcore.ObjectMarshaler {
	return zap.DictObject(
		zap.String("broker", session.Broker), zap.Stringer("start_id", session.StartID), zap.Int32("pid", session.PID),
	)
}
