package manage

import (
	"context"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// InspectJob returns where a job stands. The context must be bound to the history in which the place was read.
func (svc *Service) InspectJob(ctx context.Context, job jobinfo.Place) (jobinfo.Standing, error) {
	at := store.Place{Partition: job.Partition, Offset: job.Offset}
	standing, err := svc.groupOfJob(ctx, job).Inspect(ctx, at)
	standing.LastError = svc.keys.ShowError(job.Queue, []byte(standing.LastError))
	return standing, contract.MarkUnreachable(err)
}

// WatchJob signals when this broker settles the job; see [delivery.Engine.WatchSettling].
func (svc *Service) WatchJob(job jobinfo.Place, settled chan struct{}) (stop func()) {
	return svc.delivery.WatchSettling(job.Group, store.Place{Partition: job.Partition, Offset: job.Offset}, settled)
}

// InspectJobs is InspectJob for several jobs of one group.
func (svc *Service) InspectJobs(ctx context.Context, jobs []jobinfo.Place) ([]jobinfo.Standing, error) {
	if len(jobs) == 0 {
		return nil, nil
	}

	places := make([]store.Place, len(jobs))
	for i, job := range jobs {
		places[i] = store.Place{Partition: job.Partition, Offset: job.Offset}
	}
	standings, err := svc.groupOfJob(ctx, jobs[0]).InspectAll(ctx, places)
	for i := range standings {
		standings[i].LastError = svc.keys.ShowError(jobs[0].Queue, []byte(standings[i].LastError))
	}
	return standings, contract.MarkUnreachable(err)
}

// CancelJob keeps a job from being delivered again. The state is empty if there is no such message. It needs
// migration 23, and a context as for InspectJob.
func (svc *Service) CancelJob(ctx context.Context, job jobinfo.Place) (jobinfo.State, error) {
	at := store.Place{Partition: job.Partition, Offset: job.Offset}
	state, err := svc.groupOfJob(ctx, job).Cancel(ctx, at, job.TransactionID)
	return state, contract.MarkUnreachable(err)
}

// OpenWoken runs a round of the place's group, which opens its woken jobs and tells the waiting pops.
func (svc *Service) OpenWoken(ctx context.Context, group jobinfo.Place) error {
	return contract.MarkUnreachable(svc.groupOfJob(ctx, group).OpenReplays())
}

func (svc *Service) groupOfJob(ctx context.Context, job jobinfo.Place) *delivery.Group {
	ref := delivery.GroupRef{ID: job.Group, Queue: job.Queue, Name: job.GroupName, History: pg.HistoryOf(ctx)}
	return svc.delivery.Group(ref)
}
