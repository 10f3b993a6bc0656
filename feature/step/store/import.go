package store

import (
	"cmp"
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
	"waggle/pg/leasework"
)

// Imported holds the steps of copied jobs, as columns.
type Imported struct {
	// These three have an entry for each job, and the others for each step.
	keys                []uuid.UUID
	partitions, offsets []int64

	jobs                          []uuid.UUID
	ordinals                      []int32
	names, kinds, states, awaited []string
	started, ended, deadlines     []*time.Time
	values                        valueColumns
}

type valueColumns struct {
	bodies [][]byte
	sealed []bool
	sizes  []int
}

func (c *valueColumns) add(value Value) {
	c.bodies = append(c.bodies, value.Body)
	c.sealed = append(c.sealed, value.Sealed)
	c.sizes = append(c.sizes, value.Size)
}

// Add takes a job with the row ID of its partition, and the stored form of each step's value.
func (c *Imported) Add(job copyinfo.JobSteps, partition int64, values []Value) {
	c.keys = append(c.keys, job.Key)
	c.partitions = append(c.partitions, partition)
	c.offsets = append(c.offsets, job.Offset)

	for i := range job.Steps {
		step := &job.Steps[i]
		c.addRow(job, step, values[i])
		if step.HasUndo {
			c.addRow(job, undoOf(step), Value{Body: []byte{}})
		}
	}
}

// undoOf gives the undo the start of its step, which tells a copied step from one that has run here.
func undoOf(step *copyinfo.Step) *copyinfo.Step {
	return &copyinfo.Step{
		Name: leasework.UndoPrefix + step.Name, Kind: stepinfo.KindUndo, State: stepinfo.Waiting,
		Ordinal: step.Ordinal, StartedAt: step.StartedAt,
	}
}

func (c *Imported) addRow(job copyinfo.JobSteps, step *copyinfo.Step, value Value) {
	c.jobs = append(c.jobs, job.Key)
	c.ordinals = append(c.ordinals, step.Ordinal)
	c.names = append(c.names, step.Name)
	c.kinds = append(c.kinds, string(step.Kind))
	c.states = append(c.states, string(step.State))
	c.awaited = append(c.awaited, awaitedBy(job.Key, step))
	c.started = append(c.started, &step.StartedAt)
	c.ended = append(c.ended, nilIfZero(step.EndedAt))
	c.deadlines = append(c.deadlines, nilIfZero(step.DueAt))
	c.values.add(value)
}

func awaitedBy(job uuid.UUID, step *copyinfo.Step) string {
	switch step.Kind {
	case stepinfo.KindSignal:
		return cmp.Or(step.Signal, step.Name)
	case stepinfo.KindReceive:
		return AwaitedTopics(job, step.Topics)
	default:
		return step.Flow
	}
}

func nilIfZero(at time.Time) *time.Time {
	if at.IsZero() {
		return nil
	}
	return &at
}

// ImportSteps adds statements that follow LockApp. They forget the copied steps that the source has undone since, and
// store the missing steps and the outcomes of waiting ones. The batch sets changed to the jobs of the stored ones.
func ImportSteps(batch *pgx.Batch, queue int64, c *Imported, changed *[]uuid.UUID) {
	batch.Queue(sql("forget_undone"), queue, c.keys, c.jobs, c.names, c.started, leasework.UndoPrefix)
	queued := batch.Queue(sql("import_steps"), queue, c.keys, c.partitions, c.offsets, c.ordinals, c.names, c.kinds,
		c.states, c.awaited, c.started, c.ended, c.deadlines, c.values.bodies, c.values.sealed, c.values.sizes, c.jobs)
	queued.Query(into(changed, pgx.RowTo[uuid.UUID]))
}

// ForgetUndos adds a statement that follows LockApp. It deletes the undos of the suspended and woken jobs at some
// offsets of a partition.
func ForgetUndos(batch *pgx.Batch, queue, partition int64, offsets []int64) {
	batch.Queue(sql("forget_undos"), queue, partition, offsets)
}

// ImportSignals stores the signals that the app lacks, and counts them. It takes the stored form of each value. It also
// names one of which the app has an older value, if there is any.
func ImportSignals(
	ctx context.Context, tx pg.Tx, app App, signals []copyinfo.Signal, values []Value,
) (added int64, outdated string, _ error) {
	var names, requests []string
	var times []time.Time
	var columns valueColumns
	for i, signal := range signals {
		names = append(names, signal.Name)
		requests = append(requests, signal.Request)
		times = append(times, signal.StoredAt)
		columns.add(values[i])
	}

	row := tx.QueryRow(ctx, sql("import_signals"), app.Tenant, app.Name, names, requests, times,
		columns.bodies, columns.sealed, columns.sizes)
	err := row.Scan(&added, &outdated)
	return added, outdated, err
}
