package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// QueueSize describes the size and retention of a queue, or returns nil when the tenant has none of that name.
func (r *Reader) QueueSize(ctx context.Context, tenant uuid.UUID, name string) (*queuesize.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	reports, err := r.db.QueueSizes(ctx, pg.SizeQuery{
		Only: &pg.QueueName{Tenant: tenant, Name: name}, Limit: 1, Growth: queuesize.All, Holders: queuesize.All,
	})
	if err != nil {
		return nil, failed("read queue size", err)
	}
	if len(reports) == 0 {
		return nil, nil
	}
	return reports[0], nil
}
