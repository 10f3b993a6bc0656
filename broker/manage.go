package broker

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/manage"
	"waggle/internal/domain/jobinfo"
	"waggle/pg/leasework"
)

// Configure creates a queue or changes its options. They apply on every broker at once, because each append and claim
// checks their version.
func (b *Broker) Configure(ctx context.Context, req ConfigureRequest) (ConfigureAnswer, error) {
	return b.manage.Configure(ctx, req)
}

// DeleteQueue deletes a queue and its contents; the leader frees the space later. It first deletes the dead letters in
// batches, to keep the final transaction short, so a failure may leave the queue with fewer of them.
func (b *Broker) DeleteQueue(ctx context.Context, tenant uuid.UUID, name string) (existed bool, err error) {
	return b.manage.DeleteQueue(ctx, tenant, name)
}

// DeleteMessage deletes the dead letters of a message, and returns their number. The message stays in the log.
func (b *Broker) DeleteMessage(
	ctx context.Context, tenant uuid.UUID, partitionID, transactionID string,
) (letters int64, err error) {
	return b.manage.DeleteMessage(ctx, tenant, partitionID, transactionID)
}

// DeleteDeadLetters deletes a queue's dead letters, or only one group's, and returns their number. It works in batches;
// after a failure, call it again.
func (b *Broker) DeleteDeadLetters(
	ctx context.Context, tenant uuid.UUID, queue string, group *string,
) (letters int64, err error) {
	return b.manage.DeleteDeadLetters(ctx, tenant, queue, group, nil)
}

// DeleteDeadLettersBefore is DeleteDeadLetters for those that failed before a time of the database's clock.
func (b *Broker) DeleteDeadLettersBefore(
	ctx context.Context, tenant uuid.UUID, queue string, group *string, before time.Time,
) (letters int64, err error) {
	return b.manage.DeleteDeadLetters(ctx, tenant, queue, group, &before)
}

// DeclaredQueues returns a page of queues by name. It leaves out the options that Configure gives a new queue both with
// and without the operator's defaults.
func (b *Broker) DeclaredQueues(ctx context.Context, tenant uuid.UUID, after string, limit int,
) ([]DeclaredQueue, error) {
	return b.manage.DeclaredQueues(ctx, tenant, after, limit)
}

// PreviewQueue makes the checks of Configure for a request's Options, Namespace and Task, and stores nothing. The
// caller will create earlier other queues first. before is also valid if the options are refused.
func (b *Broker) PreviewQueue(ctx context.Context, req ConfigureRequest, earlier int64,
) (before, after DeclaredQueue, err error) {
	return b.manage.PreviewQueue(ctx, req, earlier)
}

// DeclaredGroups returns the groups that follow the given one, by queue and name.
func (b *Broker) DeclaredGroups(ctx context.Context, tenant uuid.UUID, queue, group string, limit int,
) ([]DeclaredGroup, error) {
	return b.manage.DeclaredGroups(ctx, tenant, queue, group, limit)
}

// PreviewGroup makes the checks of ConfigureGroup, and stores nothing. The caller will create earlier other groups
// first.
func (b *Broker) PreviewGroup(ctx context.Context, req ConfigureGroupRequest, earlier int64) (GroupPreview, error) {
	return b.manage.PreviewGroup(ctx, req, earlier)
}

// CheckFilter returns the error with which ConfigureGroup would refuse the topics or the expression.
func CheckFilter(topics []string, expression string) error {
	return manage.CheckFilter(topics, expression)
}

// ConfigureGroup merges the settings and returns all of them. They apply to the next pop on every broker. Its errors
// include *InvalidOptionError, *InvalidFilterError, ErrDeliveryChange and ErrLimit.
func (b *Broker) ConfigureGroup(ctx context.Context, req ConfigureGroupRequest) (GroupSettings, error) {
	return b.manage.ConfigureGroup(ctx, req)
}

// GroupSettings returns ErrNotFound if the queue or the group does not exist. The group is empty for queue mode.
func (b *Broker) GroupSettings(ctx context.Context, tenant uuid.UUID, queue, group string) (GroupSettings, error) {
	return b.manage.GroupSettings(ctx, tenant, queue, group)
}

// Seek moves a group's cursors in either direction, and returns their number. Their leases end. A group that has never
// popped keeps these positions when it registers.
func (b *Broker) Seek(ctx context.Context, req SeekRequest) (cursors int, err error) {
	return b.manage.Seek(ctx, req)
}

// DeleteGroup deletes a group's cursors in one queue, or in all if queue is nil. With registration, it also deletes the
// group and its settings. Each queue has its own transaction. A missing group is no error.
func (b *Broker) DeleteGroup(
	ctx context.Context, tenant uuid.UUID, group string, queue *string, registration bool,
) (out GroupDeletion, err error) {
	return b.manage.DeleteGroup(ctx, tenant, group, queue, registration)
}

// Resubscribe sets where a group starts in partitions in which it has no cursor yet. It moves no cursor, and returns
// the number of queues in which the group is registered.
func (b *Broker) Resubscribe(
	ctx context.Context, tenant uuid.UUID, group string, at time.Time,
) (queues int, err error) {
	return b.manage.Resubscribe(ctx, tenant, group, at)
}

// InspectJob returns where a job stands. The context must be bound to the history in which the place was read.
func (b *Broker) InspectJob(ctx context.Context, job jobinfo.Place) (jobinfo.Standing, error) {
	return b.manage.InspectJob(ctx, job)
}

// InspectJobs is InspectJob for several jobs of one group.
func (b *Broker) InspectJobs(ctx context.Context, jobs []jobinfo.Place) ([]jobinfo.Standing, error) {
	return b.manage.InspectJobs(ctx, jobs)
}

// WatchJob signals the channel, which needs a buffer, when this broker settles a job whose group has a history. That is
// only a hint to call InspectJob. The caller must call stop.
func (b *Broker) WatchJob(job jobinfo.Place, settled chan struct{}) (stop func()) {
	return b.manage.WatchJob(job, settled)
}

// WatchJobs sets the function that is told which jobs this broker has settled, in groups that have jobs of flows. It
// must not block.
func (b *Broker) WatchJobs(settled func([]jobinfo.Place)) {
	b.settled.Store(&settled)
}

// WatchCancelledParents sets the function that is called when this broker has cancelled a job that waits for a flow.
// It must not block.
func (b *Broker) WatchCancelledParents(cancelled func()) {
	b.parentCancelled.Store(&cancelled)
}

// CancelJob keeps a job from being delivered again. The state is empty if there is no such message. It needs
// migration 23, and a context as for InspectJob.
func (b *Broker) CancelJob(ctx context.Context, job jobinfo.Place) (jobinfo.State, error) {
	return b.manage.CancelJob(ctx, job)
}

// AdoptJobs gives copied jobs the state that they had at their source. The place names their group and partition. The
// context is as for InspectJob.
func (b *Broker) AdoptJobs(ctx context.Context, in jobinfo.Place, jobs []leasework.Adoption) error {
	return b.manage.AdoptJobs(ctx, in, jobs)
}

// WithLease runs a feature's statements in a round of a task's group, if a lease still holds the job.
func (b *Broker) WithLease(ctx context.Context, call *leasework.Call) error {
	return b.acks.WithLease(ctx, call)
}

// OpenWoken delivers the jobs that have been woken in a task's group. The context is as for InspectJob. After an
// error, a poll finds them.
func (b *Broker) OpenWoken(ctx context.Context, group jobinfo.Place) error {
	return b.manage.OpenWoken(ctx, group)
}

// RetryOpenMessage ends the message's retry delay. It returns ErrNotFound if the message is not open, and
// ErrMessageLeased while a consumer holds it.
func (b *Broker) RetryOpenMessage(ctx context.Context, ref OpenMessageRef) error {
	return b.manage.RetryOpenMessage(ctx, ref)
}

// DeadLetterOpenMessage dead-letters the message, even if it is leased. It returns ErrNotFound if it is not open.
func (b *Broker) DeadLetterOpenMessage(ctx context.Context, ref OpenMessageRef) error {
	return b.manage.DeadLetterOpenMessage(ctx, ref)
}

// PurgeQueue removes the messages that a queue holds and returns their number. Options, consumer groups, dead letters
// and the deduplication window stay. Pending replays become dead letters again. Delayed SQS messages are removed too.
// SQS sends can use the deduplication IDs of the removed messages again. It returns ErrNotFound if there is no such
// queue.
func (b *Broker) PurgeQueue(ctx context.Context, tenant uuid.UUID, name string) (_ int64, err error) {
	return b.manage.PurgeQueue(ctx, tenant, name)
}

// Replay delivers a dead letter again, and removes it in the same transaction. With ScopeGroup nothing is appended, and
// the result describes the original message. Its errors then include ErrReplayRefused and pg.ErrNotFinalized.
//
// ScopeQueue appends the message, for all groups. The new message's transaction id follows from the row, so that
// nothing is written twice. An encrypted dead letter is stored encrypted in any queue.
func (b *Broker) Replay(ctx context.Context, r ReplayRequest) (_ Replayed, err error) {
	return b.manage.Replay(ctx, r)
}

// ReplayMany replays the oldest dead letters that match, for a few seconds at most. Call it again while some remain.
// After an error, Replayed counts those that were replayed before it. The errors include ErrNotFound for the queue,
// ErrReplayRefused, *InvalidOptionError and pg.ErrNotFinalized.
func (b *Broker) ReplayMany(ctx context.Context, r ReplayManyRequest) (counts ReplayCounts, err error) {
	return b.manage.ReplayMany(ctx, r)
}

// Trace stores a client's event for a message, and returns the event's ID. It checks only that the tenant owns the
// partition, because the message may have been removed.
func (b *Broker) Trace(ctx context.Context, req TraceRequest) (uuid.UUID, error) {
	return b.manage.Trace(ctx, req)
}
