package node

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.uber.org/zap"

	"waggle/feature/groupstats"
	"waggle/feature/idle"
	"waggle/feature/taskstats"
	"waggle/feature/workerfilter"
	"waggle/internal/lib/chans"
	"waggle/pg"
	"waggle/pg/metricrows"
)

// activityTimeout bounds the writing of one minute's numbers.
const activityTimeout = 10 * time.Second

// writeActivity leaves what this broker did in the database, at every interval and once more at its end.
func (n *Node) writeActivity(ctx context.Context) error {
	meter := newMeter()
	idleQueues, idleWorkers := n.newIdleRecorder(), n.newIdleRecorder()
	for range chans.Ticks(ctx.Done(), n.config.MetricsFlush) {
		n.flushActivity(ctx, meter, idleQueues, idleWorkers)
	}
	n.flushActivity(context.WithoutCancel(ctx), meter, idleQueues, idleWorkers)
	return nil
}

// answerRollCalls tells workers that are joining a group on any broker about its consumers on this one.
func (n *Node) answerRollCalls(ctx context.Context) error {
	for range chans.Ticks(ctx.Done(), workerfilter.AnswerInterval) {
		if err := workerfilter.AnswerRollCalls(ctx, n.db, n.broker.Tally()); err != nil {
			n.logger.Debug("could not answer roll calls", zap.Error(err)) // pops report an outage
		}
	}
	return nil
}

func (n *Node) newIdleRecorder() *idle.Recorder {
	return &idle.Recorder{DB: n.db, Logger: n.logger, Broker: n.config.Name, Interval: n.config.MetricsFlush}
}

func (n *Node) flushActivity(ctx context.Context, meter *meter, idleQueues, idleWorkers *idle.Recorder) {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	_ = n.broker.FlushTouched(ctx) // best effort: the statistics find what goes unsaid
	ctx = pg.InHistory(ctx, n.db.CurrentHistory())
	queues := idleQueues.Queues(ctx, n.broker.TakeActivity())
	self := meter.read()
	self.PoolSize, self.PoolIdle = n.db.Conns()
	self.DBErrors, self.Transactions = n.broker.TakeCounts()
	if err := metricrows.WriteMetrics(ctx, n.db, n.config.Name, queues, self); err != nil {
		if n.db.IsCurrent(pg.HistoryOf(ctx)) {
			n.broker.GiveBackActivity(queues)
		}
		n.broker.GiveBackCounts(self.DBErrors, self.Transactions)
		n.logger.Warn("could not store the last minute's statistics; retrying with the next",
			zap.String("code", "WG0104"), zap.Error(err))
	}

	n.storingJobs.Lock()
	defer n.storingJobs.Unlock()
	ofGroups := groupstats.Flush(ctx, n.db, n.broker.Tally(), idleWorkers)
	ofTasks := taskstats.Flush(ctx, n.db, n.broker.TaskTally())
	if err := errors.Join(ofGroups, ofTasks); err != nil {
		n.logUnstoredJobs(err)
	}
}

// cleanMetrics is a batch of the job that deletes the old activity of queues, brokers and groups.
func (n *Node) cleanMetrics(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	rows, more, err = metricrows.CleanMetrics(ctx, fenced, n.config.MetricsRetention)
	if err != nil || more {
		return rows, more, err
	}

	ofGroups, more, err := groupstats.Expire(ctx, fenced)
	if err != nil || more {
		return rows + ofGroups, more, err
	}

	marks, more, err := workerfilter.Expire(ctx, fenced)
	rows += marks
	if err != nil || more {
		return rows + ofGroups, more, err
	}

	ofTasks, more, err := taskstats.Expire(ctx, n.db, fenced)
	rows += ofTasks
	if err != nil || more {
		return rows + ofGroups, more, err
	}

	periods, more, err := idle.Expire(ctx, fenced, n.config.MetricsRetention)
	return rows + ofGroups + periods, more, err
}

// meter measures this process between two readings.
type meter struct {
	at           time.Time
	user, system time.Duration
}

func newMeter() *meter {
	m := &meter{at: time.Now()}
	m.user, m.system = processorTime()
	return m
}

func (m *meter) read() metricrows.BrokerActivity {
	now := time.Now()
	user, system := processorTime()
	a := metricrows.BrokerActivity{
		Samples: 1, CPUUser: user - m.user, CPUSystem: system - m.system, Elapsed: now.Sub(m.at), Memory: residentBytes(),
	}
	m.at, m.user, m.system = now, user, system
	return a
}

func processorTime() (user, system time.Duration) {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 0, 0
	}
	return time.Duration(usage.Utime.Nano()), time.Duration(usage.Stime.Nano())
}

// residentBytes is the memory of this process as the kernel counts it, 0 where it does not say.
func residentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return 0
	}
	return pages * int64(os.Getpagesize())
}
