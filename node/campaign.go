package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"waggle/broker/segment"
	"waggle/feature/compaction"
	"waggle/feature/kafkatxn"
	"waggle/internal/storage/sweep"
	"waggle/leader"
	"waggle/pg"
	"waggle/pg/metricrows"
	"waggle/pg/schema"
)

// lease is how long the server keeps the lock of a leader that says nothing.
const lease = 10 * time.Second

// startCampaign lets this broker stand for leader, and do the background work while it leads.
func (n *Node) startCampaign() error {
	var err error
	n.elector, err = leader.New(leader.Config{
		Dial: func(ctx context.Context) (leader.Session, error) {
			// A nil *LeaderSession must not become a Session that is not nil.
			session, err := n.db.DialLeader(ctx, pg.LeaderConfig{
				URL: n.db.DirectURL(), Name: n.config.Name, StartID: n.startID, ClusterID: n.installation.ClusterID,
				Lease: lease, Knows: pg.Knows{System: n.build.Knows, Record: n.build.RecordKnows},
			})
			if err != nil {
				return nil, err
			}
			return session, nil
		},
		Lead:      n.lead,
		Resigned:  n.sayLeaderLeft,
		NeverLead: n.config.NeverLead, Lease: lease, Logger: n.logger.Named("leader"), Registerer: n.registry,
	})
	if err != nil {
		return fmt.Errorf("leader: %w", err)
	}
	n.hinted.elector.Store(n.elector)
	n.campaign = n.parts.start("leader", n.elector.Run)
	n.parts.undo("leader", n.campaign.stop)
	if n.mesh != nil {
		watch := n.parts.start("leader watch", n.watchPeers)
		n.parts.undo("leader watch", watch.stop)
	}
	return nil
}

func (n *Node) sayLeaderLeft() {
	if n.mesh != nil {
		n.mesh.SendLeaderHint()
	}
}

// lead is one reign: the jobs run until the context is cancelled.
func (n *Node) lead(ctx context.Context, term leader.Term) error {
	if n.mesh != nil {
		n.mesh.SetLeader(true)
		defer n.mesh.SetLeader(false)
	}
	n.connections.divider.SetLeader(true)
	defer n.connections.divider.SetLeader(false)
	defer n.alerts.ResetGauges()
	defer n.tiering.ResetGauges()
	fenced := n.db.Fenced(pg.Reign{Timeline: term.Timeline, Epoch: term.Epoch, StartID: n.startID})

	// Loops and jobs keep row IDs between their steps, so each history of the database needs new ones.
	return n.db.EachHistory(ctx, func(history context.Context) error {
		loops, stop := context.WithCancel(history)
		defer stop()
		ended := n.features.Load().lead(loops, fenced)

		jobs := append(n.guarded(n.jobs(fenced)), n.objectJobs(fenced)...)
		err := n.runner.Run(sweep.WithPositions(history), fenced, jobs)
		if history.Err() != nil {
			select {
			case <-ended:
			case <-ctx.Done():
			}
		}
		return err
	})
}

// deleteByAge names the jobs that would delete too much if the database's clock were ahead.
var deleteByAge = []string{
	"retention", "forget_ids", "registry", "metrics", "traces", "dead_letters", "kv_expiry", "source_keys",
	"sqs_digests", "leases", "partitions", "job_history", "audit",
}

// guarded makes those jobs wait after a step forward of that clock.
func (n *Node) guarded(jobs []leader.Job) []leader.Job {
	for i, job := range jobs {
		if slices.Contains(deleteByAge, job.Name) {
			jobs[i].Batch = n.features.Load().clock.Guard(job.Batch)
		}
	}
	return jobs
}

// jobs are what the leader does. Each is safe when it runs twice at once.
func (n *Node) jobs(fenced *pg.Fenced) []leader.Job {
	retention, statistics, records, partitions := fenced.Retention(), fenced.Statistics(), fenced.Records(segment.Reformat), fenced.Partitions()
	warned := map[string]bool{}
	return []leader.Job{
		{Name: "retention", Every: n.config.RetentionInterval, Batch: func(ctx context.Context) (int64, bool, error) {
			report, err := retention.Run(ctx)
			for queue, taken := range report.ByQueue {
				n.broker.NoteRemoved(queue, taken.Expired, taken.Completed, taken.Evicted, taken.Steps)
			}
			for _, skipped := range report.Skipped {
				if key := skipped.Tenant.String() + skipped.Queue; !warned[key] {
					warned[key] = true
					n.logger.Warn("retention skips a queue whose options this build does not support",
						zap.String("code", "WG0206"),
						zap.String("queue", skipped.Queue), zap.String("reason", skipped.Reason))
				}
			}
			return report.Rows(), report.More, err
		}},
		{Name: "forget_ids", Every: time.Minute, Batch: retention.Forget},
		{Name: "purge", Every: 30 * time.Second, Batch: fenced.Purge},
		{Name: "registry", Every: rarely, Batch: n.registryCleaner(fenced)},
		{Name: "statistics", Every: n.config.StatsInterval, Batch: statistics.Batch},
		{
			Name: "roll_up", Every: 10 * time.Minute, Timeout: 10 * time.Minute,
			Batch: func(ctx context.Context) (int64, bool, error) { return metricrows.RollUpMetrics(ctx, fenced) },
		},
		{Name: "metrics", Every: 10 * time.Minute, Batch: func(ctx context.Context) (int64, bool, error) {
			return n.cleanMetrics(ctx, fenced)
		}},
		{Name: "traces", Every: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return fenced.CleanTraces(ctx, n.config.TraceRetention)
		}},
		{Name: "dead_letters", Every: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return fenced.CleanDeadLetters(ctx, n.config.DeadLetterRetention)
		}},
		{Name: "kv_expiry", Every: rarely, Timeout: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return n.features.Load().kv.Expire(ctx, fenced)
		}},
		{Name: "job_history", Every: rarely, Timeout: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return n.features.Load().expireJobs(ctx, fenced)
		}},
		{Name: "source_keys", Every: rarely, Timeout: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return n.features.Load().connectors.ExpireKeys(ctx, fenced)
		}},
		{Name: "archives", Every: time.Hour, Timeout: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			return n.features.Load().connectors.CleanArchives(ctx, fenced)
		}},
		{Name: "timestamp_blocks", Every: time.Hour, Timeout: rarely, Batch: fenced.CleanTimestampBlocks},
		{Name: "sqs_digests", Every: 2 * rarely, Timeout: rarely, Batch: fenced.ExpireSQSDigests},
		{Name: "compaction", Every: compaction.Every, Batch: n.features.Load().compaction.Job(fenced).Run},
		{Name: "leases", Every: rarely, Batch: func(ctx context.Context) (int64, bool, error) {
			leases, more, err := fenced.CleanLeases(ctx)
			if err != nil || more {
				return leases, more, err
			}
			groups, more, err := fenced.CleanKafkaGroups(ctx) // a job of its own would add to the idle load
			if err != nil || more {
				return leases + groups, more, err
			}
			transactions, more, err := kafkatxn.Expire(ctx, n.featureEnv(), fenced)
			return leases + groups + transactions, more, err
		}},
		{Name: "indexes", Every: rarely, Timeout: time.Hour, Batch: n.indexes(fenced)},
		{Name: "records", Every: time.Minute, Batch: records.Run},
		n.auditJob(fenced),
		n.rotationJob(fenced),
		n.alertJob(fenced),
		{Name: "partitions", Every: time.Hour, Batch: func(ctx context.Context) (int64, bool, error) {
			if n.config.PartitionIdle == 0 {
				return 0, false, nil // a job that is left out looks overdue where an earlier leader had it
			}
			return partitions.Clean(ctx, n.config.PartitionIdle)
		}},
	}
}

// rarely is for what costs an idle cluster more than it gains by being done at once.
const rarely = 5 * time.Minute

// indexes builds what is missing. That cannot be done inside the fence: a leader that is none any more builds what the next one would.
func (n *Node) indexes(fenced *pg.Fenced) func(context.Context) (int64, bool, error) {
	told := false
	return func(ctx context.Context) (int64, bool, error) {
		absent, err := fenced.AbsentIndexes(ctx)
		if err != nil || len(absent) == 0 {
			return 0, false, err
		}
		built, err := n.db.BuildIndexes(ctx, n.logger)
		var rights *schema.RightsError
		if errors.As(err, &rights) {
			if !told {
				n.logger.Warn("an index is missing and this role may not build it", zap.String("code", "WG0060"),
					zap.String("index", rights.Index.Name), zap.String("sql", rights.Index.SQL), zap.Error(err))
			}
			told, err = true, nil
		}
		return built, false, err
	}
}
