package leasework

import (
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/stepinfo"
)

// A job's undos are rows among its steps, under names that no handler can use. Their bodies are JSON text, which is
// encrypted like that of a step with the row's name. They do not count towards the job's limits.
const (
	// UndoPrefix precedes the name of a step in that of its undo, whose kind is stepinfo.KindUndo. The body of a failed
	// undo is a stepinfo.Failure.
	UndoPrefix = "\nundo "
	// MarkName names the row that exists while the job is undoing. Its state is the one that the job will end in.
	MarkName = "\nundoing"
	// KindMark is the kind of that row.
	KindMark stepinfo.Kind = "undoing"
)

// The refusals that concern undos. Nothing has been written.
var (
	// ErrUndoing says that the job cannot be suspended, because it is undoing.
	ErrUndoing = errors.New("the job is undoing")
	// ErrNotUndoing refuses an Undone of any other job.
	ErrNotUndoing = errors.New("the job is not undoing")
	// ErrNoUndo says that the step of an Undone has no undo.
	ErrNoUndo = errors.New("the step has no undo")
)

// Undone says that a worker has undone a step. After the last one, the job ends in the same commit.
type Undone struct {
	// Job is the idempotency key, and Step the step's name.
	Job  uuid.UUID
	Step string
	// Duration is how long the undo ran.
	Duration time.Duration
	// Pending is set to the number of undos that are left.
	Pending int
}
