package store

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// freshFor is how long registrations leave an unchanged row alone.
const freshFor = 24 * time.Hour

// Rule is what rounds enforce for a task. The zero value is that of a task without a row.
type Rule struct {
	// Limits may be empty.
	Limits taskinfo.Limits
	// Paused says that no job is delivered.
	Paused bool
	// Orphaned says that any worker may receive its jobs.
	Orphaned bool
}

// Equal reports whether rounds would do the same under both rules.
func (r Rule) Equal(other Rule) bool {
	return r.Paused == other.Paused && r.Orphaned == other.Orphaned && slices.Equal(r.Limits, other.Limits)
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
	var plain taskinfo.Limit
	err = row.Scan(&t.queue, &t.name, &plain.Concurrency, &plain.Rate, &plain.By, &t.Limits, &t.Paused, &t.Orphaned,
		&t.IsRegistered, &t.IsFresh)
	t.Limits = taskinfo.StoredLimits(plain, t.Limits)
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

// AltersRule reports whether rounds must learn of the change.
func (c Change) AltersRule() bool { return !c.New.Equal(c.Old) }

// WriteTasks stores changes after Lock. It first raises the generation of the queue's group if one alters a rule, or
// if reloads is set.
func WriteTasks(ctx context.Context, tx pg.Tx, queue int64, changes []Change, reloads bool) error {
	var names, arguments []string
	var concurrencies []int
	var rates []float64
	var paused, orphaned, registers []bool
	var lists []*string
	hasList := false
	for _, change := range changes {
		names = append(names, change.Task)
		plain := change.New.Limits.Plain()
		concurrencies = append(concurrencies, plain.Concurrency)
		rates = append(rates, plain.Rate)
		arguments = append(arguments, plain.By)
		lists = append(lists, listOf(change.New.Limits))
		hasList = hasList || !change.New.Limits.IsPlain() || !change.Old.Limits.IsPlain()
		paused = append(paused, change.New.Paused)
		orphaned = append(orphaned, change.New.Orphaned)
		registers = append(registers, change.Registers)
		reloads = reloads || change.AltersRule()
	}

	batch := &pgx.Batch{}
	if reloads {
		batch.Queue(sql("raise_generation"), queue)
	}
	batch.Queue(sql("write_tasks"), queue, names, concurrencies, rates, arguments, paused, orphaned, registers)
	if hasList { // only then is migration.SharedLimits needed
		batch.Queue(sql("write_limits"), queue, names, lists)
	}
	return tx.SendBatch(ctx, batch).Close()
}

// listOf returns the column limits, which is null if the other columns say everything.
func listOf(limits taskinfo.Limits) *string {
	if limits.IsPlain() {
		return nil
	}
	encoded, _ := json.Marshal(limits) // its numbers have been checked
	return new(string(encoded))
}
