package manage

import (
	"context"

	"waggle/broker/internal/contract"
	"waggle/internal/domain/jobinfo"
	"waggle/pg/leasework"
)

// AdoptJobs applies adoptions in the group and partition of a place. The context is as for InspectJob.
func (svc *Service) AdoptJobs(ctx context.Context, in jobinfo.Place, jobs []leasework.Adoption) error {
	return contract.MarkUnreachable(svc.groupOfJob(ctx, in).Adopt(ctx, in.Partition, jobs))
}
