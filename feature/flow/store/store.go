// Package store holds the SQL of flows. The migration 0027_job_endings.sql describes the columns.
package store

import (
	"embed"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ErrChanged says that another transaction has inserted, advanced, resumed or cancelled a flow since it was read.
var ErrChanged = errors.New("the flow has changed")

// Replayed is the stored state of a job that runs again.
const Replayed client.JobState = "replayed"

// The stored states of jobs that run, and of those that have failed.
var (
	RunningStates = []string{"running", "replayed"}
	FailedStates  = []string{"dead_lettered", "cancelled", "dropped", "unknown"}
)

// Flow is a row of waggle.flow.
type Flow struct {
	// Ref is the broker's name for the flow, and Tenant owns it.
	Ref, Tenant uuid.UUID
	// CreatedAt is the time of the submission.
	CreatedAt time.Time
	// ReadyAt is set while the next stage must start, and EndedAt while nothing runs or can start.
	ReadyAt, EndedAt *time.Time
	// Bytes is about the memory that all its jobs take.
	Bytes int
	// Stage is the latest that has started. Running and Failed count its jobs.
	Stage, Running, Failed int
	// Continues says that failures do not stop the flow, and Cancelled that no further stage starts.
	Continues, Cancelled bool
	// ID and Name are the client's.
	ID, Name string
	// Owner is the subject that submitted it.
	Owner []byte
	// Blocked is why the next stage could not start.
	Blocked string
	// Queues are those of all jobs.
	Queues []string
	// StageSizes has each stage's number of jobs.
	StageSizes []int
	// Singles has each stage's flag.
	Singles []bool
}

var scanFlow = pgx.RowToAddrOfStructByPos[Flow]

// State returns where the flow stands.
func (f *Flow) State() client.FlowState {
	switch {
	case f.Cancelled:
		return client.FlowCancelled
	case f.Failed > 0 && !f.Continues:
		return client.FlowFailed
	case f.EndedAt != nil:
		return client.FlowCompleted
	default:
		return client.FlowRunning
	}
}

// Positions returns the range of a stage's jobs.
func (f *Flow) Positions(stage int) (first, end int) {
	for _, size := range f.StageSizes[:stage] {
		first += size
	}
	return first, first + f.StageSizes[stage]
}

// Jobs counts those of all stages.
func (f *Flow) Jobs() int {
	_, end := f.Positions(len(f.StageSizes) - 1)
	return end
}

// StageAfter returns the next stage that has jobs, or else the last.
func (f *Flow) StageAfter(stage int) int {
	last := len(f.StageSizes) - 1
	for next := stage + 1; next < last; next++ {
		if f.StageSizes[next] > 0 {
			return next
		}
	}
	return last
}

// Job is a row of waggle.flow_job.
type Job struct {
	// Flow is the flow's Ref.
	Flow uuid.UUID
	// Position counts over all stages, and Stage is the job's.
	Position, Stage int
	// Replays counts the replays of its dead letters.
	Replays int
	// Group, Partition and Offset are its place. They are 0 unless it has been appended.
	Group, Partition, Offset int64
	// State may also be Replayed.
	State client.JobState
	// Queue, GroupName and Task are names.
	Queue, GroupName, Task string
	// PartitionName is nil if the key of a waiting job selects it.
	PartitionName *string
	// Sealed says that Body is encrypted.
	Sealed bool
	// Body is the message of a waiting job, or the outcome from jobinfo.EncodeBody.
	Body []byte
}

// column returns one field of all rows.
func column[Row, Field any](rows []Row, field func(Row) Field) []Field {
	values := make([]Field, len(rows))
	for i, row := range rows {
		values[i] = field(row)
	}
	return values
}

func refsOf(flows []*Flow) [][16]byte {
	return column(flows, func(f *Flow) [16]byte { return f.Ref })
}
