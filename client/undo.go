package client

import (
	"context"
	"net/http"

	"waggle/internal/domain/stepinfo"
)

const undoPath = "/api/v1/tasks/undo"

// JobUndoing is what a worker needs to undo a job: its Steps, the names of the Undos that are left, latest first, and
// whether it was Cancelled.
type JobUndoing = stepinfo.Undoing

// UndoRequest says that the named step has been undone.
type UndoRequest struct {
	StepRef
	// DurationMs is how long the undo has run.
	DurationMs int64 `json:"durationMs,omitempty"`
}

// ReadUndoing returns the steps of a job that is being undone. For any other job, the error has the code "not_undoing".
// It needs the consume grant. Most programs use package task instead of this and StoreUndo.
func (c *Client) ReadUndoing(ctx context.Context, queue, idempotencyKey string) (JobUndoing, error) {
	var undoing JobUndoing
	err := c.sendWorkflow(ctx, readOfJob(undoPath, queue, idempotencyKey), nil, &undoing)
	return undoing, err
}

// StoreUndo returns how many undos are left. With none, the job has ended, and needs no ack. The error can match
// ErrLeaseLost.
func (c *Client) StoreUndo(ctx context.Context, queue string, request UndoRequest) (pending int, _ error) {
	var response struct {
		Pending int `json:"pending"`
	}
	err := c.sendWorkflow(ctx, call{method: http.MethodPost, path: undoPath, key: queue}, request, &response)
	return response.Pending, err
}
