package node

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"waggle/feature/freshness"
	"waggle/feature/groupstats"
	"waggle/feature/taskstats"
)

// startFreshness lets readers have the counts of jobs stored between two intervals.
func (n *Node) startFreshness() *freshness.Service {
	service := freshness.New(freshness.Config{
		DB: n.db, Interval: n.config.MetricsFlush, Store: n.storeJobCounts,
		Self: n.startID, Brokers: n.peers.Read, Send: n.ephemeral.Cluster.Send,
	})
	n.parts.undo("freshness", n.parts.start("freshness", service.Run).stop)
	return service
}

// storeJobCounts is the part of flushActivity that does not depend on regular intervals.
func (n *Node) storeJobCounts(ctx context.Context) error {
	n.storingJobs.Lock()
	defer n.storingJobs.Unlock()

	// A cancelled write could lose its counts.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), activityTimeout)
	defer cancel()
	ofGroups := groupstats.FlushCounts(ctx, n.db, n.broker.Tally())
	ofTasks := taskstats.Flush(ctx, n.db, n.broker.TaskTally())

	err := errors.Join(ofGroups, ofTasks)
	if err != nil {
		n.logUnstoredJobs(err)
	}
	return err
}

func (n *Node) logUnstoredJobs(err error) {
	n.logger.Warn("could not store the activity of consumer groups", zap.String("code", "WG0109"), zap.Error(err))
}
