package broker

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/internal/pop"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
)

// Ack applies the items, and returns their results at the same indexes. Those with the same partition and lease commit
// together, and independently of the others.
func (b *Broker) Ack(ctx context.Context, tenant uuid.UUID, group string, items []AckItem) []AckResult {
	return b.acks.Ack(ctx, tenant, group, items)
}

// Extend renews a lease on every cursor, or every message, that it still holds.
func (b *Broker) Extend(ctx context.Context, tenant uuid.UUID, lease string, seconds int) (ExtendResult, error) {
	return b.acks.Extend(ctx, tenant, lease, seconds)
}

// ExtendJobs is Extend that also records progress, and finds the cancelled jobs of the lease.
func (b *Broker) ExtendJobs(ctx context.Context, tenant uuid.UUID, lease string, seconds int,
	progress []jobinfo.Progress,
) (ExtendResult, jobinfo.Renewal, error) {
	return b.acks.ExtendJobs(ctx, tenant, lease, seconds, progress)
}

// AckAndPop is Ack for the request's tenant, followed by Pop. The results are valid whatever becomes of the pop. If an
// ack has failed, the pop does not wait: the consumer must be able to retry the ack within its lease. With key or
// message delivery, both usually share one transaction.
func (b *Broker) AckAndPop(ctx context.Context, group string, items []AckItem, req PopRequest,
) ([]AckResult, *PopAnswer, error) {
	return b.pops.AckAndPop(ctx, group, items, req)
}

// GiveBack releases a response and its lease, because its client left before the first byte. The delivery does not
// count.
func (b *Broker) GiveBack(answer *PopAnswer) {
	pop.GiveBack(answer)
}

// Pop leases messages, or waits for some with Wait. A nil answer means that a database read which began after the call
// found none, or that the pop was paused, drained, or out of time to filter messages or register its group. If ctx ends
// during an AutoAck claim, Pop waits for that claim and returns its messages.
func (b *Broker) Pop(ctx context.Context, req PopRequest) (answer *PopAnswer, err error) {
	return b.pops.Pop(ctx, req)
}

// PausePops stops or resumes all deliveries of this broker. Long polls keep waiting meanwhile, because their clients
// would otherwise ask again at once.
func (b *Broker) PausePops(on bool) {
	b.dispatcher.Pause(on)
}

// PopsPaused reports whether all deliveries are paused.
func (b *Broker) PopsPaused() bool {
	return b.dispatcher.PopsPaused()
}

// FilterVersion returns a text that changes with the filter of a pop's group. It is a hint from the caches that the pop
// has used. It is empty without a filter, and for destinations, which check their filters themselves.
func (b *Broker) FilterVersion(req *PopRequest) string {
	return b.pops.FilterVersion(req)
}

// AdmitLargeResults returns pg.ErrNotFinalized while the cluster may have a broker that cannot handle results over
// jobinfo.LargeValueBytes. A front end calls it before it passes on an ack with such a result.
func (b *Broker) AdmitLargeResults(ctx context.Context) error {
	return b.db.RequireStep(ctx, migration.Workflows)
}
