package api

import (
	"context"

	"waggle/api/internal/web"
	"waggle/feature/job"
)

var undoFields = fieldSet{
	Of: "an undo", Names: []string{"leaseId", "partitionId", "offset", "idempotencyKey", "name", "durationMs"},
}

// listUndos is GET /api/v1/tasks/undo.
func (s *stepHandlers) listUndos(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	queue, key, err := readSteppedJob(x)
	if err != nil {
		return nil, err
	}
	return s.steps.ReadUndoing(ctx, x.Tenant, queue, key)
}

// storeUndo is POST /api/v1/tasks/undo.
func (s *stepHandlers) storeUndo(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	r := undoFields.readBodyFields(body)
	holder, name, ran := r.holder(x.Tenant), r.stepName(), r.milliseconds("durationMs", 0)
	if r.err != nil {
		return nil, job.Invalid("%v", r.err)
	}

	pending, err := s.steps.StoreUndo(ctx, holder, name, ran)
	return struct {
		Pending int `json:"pending"`
	}{pending}, err
}
