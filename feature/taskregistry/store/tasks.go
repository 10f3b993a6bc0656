package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// freshFor is how long registrations leave an unchanged row alone.
const freshFor = 24 * time.Hour

// Rule is what rounds enforce for a task. The zero value is that of a task without a row.
type Rule struct {
	// Limit is zero for none.
	Limit taskinfo.Limit
	// Paused says that no job is delivered.
	Paused bool
	// Orphaned says that any worker may receive its jobs.
	Orphaned bool
}

// Task is a row of waggle.task.
type Task struct {
	Rule
	// IsRegistered says that a worker has stated its limit, and IsFresh that one has confirmed the row within a day.
	IsRegistered, IsFresh bool
}

// Tasks has the tasks of one queue by name.
type Tasks map[string]Task

type namedTask struct {
	Task
	queue int64
	name  string
}

func scanTask(row pgx.CollectableRow) (t namedTask, err error) {
	err = row.Scan(&t.queue, &t.name, &t.Limit.Concurrency, &t.Limit.Rate, &t.Limit.By, &t.Paused, &t.Orphaned,
		&t.IsRegistered, &t.IsFresh)
	return t, err
}

func byQueue(queues []int64, rows []namedTask) map[int64]Tasks {
	tasks := map[int64]Tasks{}
	for _, queue := range queues {
		tasks[queue] = Tasks{}
	}
	for _, row := range rows {
		tasks[row.queue][row.name] = row.Task
	}
	return tasks
}

// ReadTasks returns the tasks of each queue by its ID.
func ReadTasks(ctx context.Context, db *pg.DB, queues []Queue) (map[int64]Tasks, error) {
	ids := idsOf(queues)
	rows, err := pg.Read(ctx, db, scanTask, sql("read_tasks"), ids, freshFor.Seconds())
	return byQueue(ids, rows), err
}

// Lock is ReadTasks under the queues' locks. It leaves out the queues that have been deleted.
func Lock(ctx context.Context, tx pg.Tx, queues []Queue) (map[int64]Tasks, error) {
	ids, err := pg.Collect(ctx, tx, pgx.RowTo[int64], sql("lock_queues"), idsOf(queues))
	if err != nil {
		return nil, err
	}

	rows, err := pg.Collect(ctx, tx, scanTask, sql("read_tasks"), ids, freshFor.Seconds())
	return byQueue(ids, rows), err
}

// Change replaces the rule of a task.
type Change struct {
	// Task is the name.
	Task string
	// Old is the stored rule, and New the next one. They may be equal.
	Old, New Rule
	// Registers says that a worker states or confirms the limit.
	Registers bool
}

// WriteTasks stores changes after Lock. If one alters a rule, it first raises the generation of the queue's group.
func WriteTasks(ctx context.Context, tx pg.Tx, queue int64, changes []Change) error {
	var names, arguments []string
	var concurrencies []int
	var rates []float64
	var paused, orphaned, registers []bool
	altersRule := false
	for _, change := range changes {
		names = append(names, change.Task)
		concurrencies = append(concurrencies, change.New.Limit.Concurrency)
		rates = append(rates, change.New.Limit.Rate)
		arguments = append(arguments, change.New.Limit.By)
		paused = append(paused, change.New.Paused)
		orphaned = append(orphaned, change.New.Orphaned)
		registers = append(registers, change.Registers)
		altersRule = altersRule || change.New != change.Old
	}

	batch := &pgx.Batch{}
	if altersRule {
		batch.Queue(sql("raise_generation"), queue)
	}
	batch.Queue(sql("write_tasks"), queue, names, concurrencies, rates, arguments, paused, orphaned, registers)
	return tx.SendBatch(ctx, batch).Close()
}
