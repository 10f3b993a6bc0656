package store

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/tally"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// CoarseMinutes is the length of the rows that are kept for days. Each count is also in a row of one minute.
const CoarseMinutes = 30

// WriteCounts adds a batch in one transaction. It leaves out the queues that have been deleted.
func WriteCounts(ctx context.Context, db *pg.DB, counts tally.TaskBatch) error {
	var names, durations []string
	var queues, completed, failed, failedAttempts []int64
	for queue, tasks := range counts {
		for name, task := range tasks {
			queues = append(queues, queue)
			names = append(names, name)
			completed = append(completed, task.Completed)
			failed = append(failed, task.Failed)
			failedAttempts = append(failedAttempts, task.FailedAttempts)
			durations = append(durations, arrayLiteral(task.Durations))
		}
	}

	write := func(batch *pgx.Batch) {
		batch.Queue(sql("write_counts"), queues, names, completed, failed, failedAttempts, durations, CoarseMinutes)
	}
	return db.WriteBatch(ctx, write, func() bool { return true })
}

// arrayLiteral is needed because PostgreSQL has no array of arrays with different lengths.
func arrayLiteral(numbers []int64) string {
	texts := make([]string, len(numbers))
	for i, number := range numbers {
		texts[i] = strconv.FormatInt(number, 10)
	}
	return "{" + strings.Join(texts, ",") + "}"
}

// TaskSum has the figures of a task in a queue.
type TaskSum struct {
	// Queue is a row ID.
	Queue int64
	// Task is the name.
	Task string
	tally.TaskCounts
}

// SumByTask sums the rows of one length since a time.
func SumByTask(
	ctx context.Context, db *pg.DB, queues []Queue, rowMinutes int, since time.Time, b Bounds,
) ([]TaskSum, error) {
	ids, _ := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[TaskSum], sql("sum_by_task"), ids, rowMinutes, since, b.Tasks)
}

// TimeSum has the figures of a bucket of time.
type TimeSum struct {
	// At is the bucket's start.
	At time.Time
	tally.TaskCounts
}

// SumByTime sums a task, or all if it is empty, into buckets of some minutes that begin at since.
func SumByTime(
	ctx context.Context, db *pg.DB, queues []Queue, task string, since time.Time, minutes int,
) ([]TimeSum, error) {
	rowMinutes := 1
	if minutes >= CoarseMinutes {
		rowMinutes = CoarseMinutes
	}
	ids, _ := idsOf(queues)
	return pg.Read(ctx, db, pgx.RowToStructByPos[TimeSum], sql("sum_by_time"), ids, rowMinutes, since, minutes, task)
}

// Expire deletes some of the rows that are older than their kind is kept.
func Expire(ctx context.Context, fenced *pg.Fenced, fine, coarse time.Duration) (rows int64, more bool, err error) {
	const batch = 5000
	return sweep.Run(ctx, fenced, sql("expire_metrics"), batch, fine.Seconds(), CoarseMinutes, coarse.Seconds())
}
