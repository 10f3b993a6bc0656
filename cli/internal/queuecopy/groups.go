package queuecopy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
)

// ackBatch is how many messages one request completes.
const ackBatch = 1000

var defaultSettings = client.GroupSettings{Delivery: client.PerPartition}

// orDefaults replaces settings that a broker did not report.
func orDefaults(settings client.GroupSettings) client.GroupSettings {
	return cmp.Or(settings, defaultSettings)
}

func (q *Queue) copyGroups(
	ctx context.Context,
	ranges []client.PartitionRange,
	checkpoints map[string]*checkpoint,
) (n int, err error) {
	groups, err := q.From.Admin().QueueGroups(ctx, q.Name)
	for _, group := range groups {
		g := &groupCopy{queue: q, group: group, ranges: ranges, checkpoints: checkpoints}
		if err := g.run(ctx); err != nil {
			return n, fmt.Errorf("group %q: %w", group.Name, err)
		}
		n++
	}
	return n, err
}

// groupCopy copies one group. Afterwards, a message is settled at the target if it was settled on either side, so a
// repeated copy does not undo what was consumed at the target, and completes an interrupted one.
type groupCopy struct {
	queue       *Queue
	group       client.GroupSummary
	ranges      []client.PartitionRange
	checkpoints map[string]*checkpoint

	// source and target were read before the first change. The partitions of both hold target offsets.
	source, target groupState
	// jobs has the source's started jobs, by partition and target offset.
	jobs startedJobs
}

func (g *groupCopy) run(ctx context.Context) error {
	if err := g.read(ctx); err != nil {
		return err
	}

	// Positions come first: a group that starts at "new" would be registered at the end of the copied messages.
	if err := g.eachCopiedPartition(ctx, g.moveForward); err != nil {
		return err
	}

	// Single messages can be completed only while the target has key or message delivery.
	if g.source.leasesMessages() {
		return g.copyJobs(ctx)
	}

	sourceHasSettings := g.source.settings != client.GroupSettings{}
	settingsDiffer := sourceHasSettings && g.source.settings != orDefaults(g.target.settings)

	var err error
	switch {
	case g.target.leasesMessages():
		err = g.eachCopiedPartition(ctx, g.copyStates)
	case !g.source.awaitsMode(): // register would choose one
		err = g.register(ctx)
	}
	if err != nil || !settingsDiffer {
		return err
	}
	return g.copySettings(ctx, g.source.settings)
}

// copyJobs copies the settings, the states of messages and the cancellations of a group with key or message delivery.
func (g *groupCopy) copyJobs(ctx context.Context) error {
	// A history would record the copy's acks as the jobs' outcomes. And the source can have more open messages than its
	// maxOpen, which would make the target refuse those acks.
	interim := g.source.settings
	interim.HistorySeconds = g.target.settings.HistorySeconds
	if interim.MaxOpen > 0 || g.source.countOpen() > client.DefaultMaxOpen {
		interim.MaxOpen = jobinfo.HighestMaxOpen
	}
	if err := g.copySettings(ctx, interim); err != nil {
		return err
	}
	if err := g.copyTaskRules(ctx); err != nil {
		return err
	}

	if err := g.eachCopiedPartition(ctx, g.reconcileReplays); err != nil {
		return err
	}
	if err := g.eachCopiedPartition(ctx, g.copyStates); err != nil {
		return err
	}
	if interim != g.source.settings {
		if err := g.copySettings(ctx, g.source.settings); err != nil {
			return err
		}
	}
	return g.eachCopiedPartition(ctx, g.copyCancellations)
}

func (g *groupCopy) read(ctx context.Context) (err error) {
	q := g.queue
	if source := g.readerAt(q.From); source.hasReplays {
		g.source = q.tasks // the state for which the steps were copied
	} else if g.source, err = source.read(ctx); err != nil {
		return fmt.Errorf("source: %w", err)
	}
	if g.target, err = g.readerAt(q.To).read(ctx); err != nil {
		return fmt.Errorf("target: %w", err)
	}

	g.source.partitions = maps.Clone(g.source.partitions)
	for name, p := range g.source.partitions {
		g.source.partitions[name] = p.inTargetOffsets(cmp.Or(g.checkpoints[name], &checkpoint{}))
	}
	if q.movesJobs() {
		g.jobs, err = g.translateJobs()
	}
	return err
}

func (g *groupCopy) readerAt(c *client.Client) groupReader {
	return g.queue.readerAt(c, g.group.Name)
}

func (g *groupCopy) eachCopiedPartition(ctx context.Context, do func(context.Context, string) error) error {
	return eachPartition(ctx, g.ranges, func(ctx context.Context, _ int, r client.PartitionRange) error {
		if len(g.checkpoints[r.Name].Runs) == 0 {
			return nil
		}
		return do(ctx, r.Name)
	})
}

// afterSeek returns the target's progress after moveForward, and whether that takes a seek. A seek discards what the
// group has settled, suspended or cancelled from its offset on, so it is used only where there is nothing.
func (g *groupCopy) afterSeek(partition string) (p progress, seeks bool) {
	first := g.source.partitions[partition].firstUnsettled()
	target := g.target.partitions[partition]
	if first < target.next || len(g.target.cancelled[partition]) > 0 || len(g.target.replays[partition]) > 0 {
		return target, false
	}
	return progress{next: first}, true
}

// moveForward positions the target at the source's first unsettled message.
func (g *groupCopy) moveForward(ctx context.Context, partition string) error {
	if g.target.partitions[partition].isAheadOf(g.source.partitions[partition]) {
		g.queue.ahead.Add(1)
	}

	p, seeks := g.afterSeek(partition)
	if !seeks {
		return nil
	}
	return g.seek(ctx, partition, p.next)
}

func (g *groupCopy) seek(ctx context.Context, partition string, offset int64) error {
	request := client.SeekRequest{Group: g.group.Name, Queue: g.queue.Name, Partition: partition, Offset: &offset}
	_, err := g.queue.To.Seek(ctx, request)
	return err
}

// copyStates completes the messages that the source has settled after its first open one, and has the target adopt the
// jobs that have started. The target opens the unread messages between them.
func (g *groupCopy) copyStates(ctx context.Context, partition string) error {
	started := g.newAdopter(partition)
	if err := g.completeSettled(ctx, partition, started); err != nil {
		return err
	}
	return started.sendBefore(ctx, math.MaxInt64)
}

func (g *groupCopy) completeSettled(ctx context.Context, partition string, started *adopter) error {
	source := g.source.partitions[partition]
	target, _ := g.afterSeek(partition)
	if !source.isAheadOf(target) {
		return nil
	}

	position, err := g.readerAt(g.queue.To).position(ctx, partition)
	if err != nil {
		return err
	}

	messages := reader{client: g.queue.To, queue: g.queue.Name, partition: partition}
	var acks []client.Ack
	for offset := range source.settledBeyond(target) {
		if _, isCancelled := slices.BinarySearch(g.target.replays[partition], offset); isCancelled {
			continue
		}
		if len(acks) == ackBatch || started.hasBatchBefore(offset) {
			if err := g.complete(ctx, acks); err != nil {
				return err
			}
			if err := started.sendBefore(ctx, offset); err != nil {
				return err
			}
			acks = nil
		}

		m, err := messages.record(ctx, offset)
		if err != nil {
			return err
		}
		if m == nil {
			continue
		}

		acks = append(acks, client.Ack{
			TransactionID: m.TransactionID,
			PartitionID:   position.PartitionID,
			Offset:        &offset,
			Status:        client.Completed,
		})
	}
	return g.complete(ctx, acks)
}

func (g *groupCopy) complete(ctx context.Context, acks []client.Ack) error {
	results, err := g.queue.To.AckEach(ctx, g.group.Name, acks)
	if err != nil {
		return err
	}

	for i, result := range results {
		if !result.Success {
			return fmt.Errorf("complete target offset %d: %s; copy again", *acks[i].Offset, result.Error)
		}
	}
	return nil
}

// copySettings also registers a group that is new or gets key or message delivery, but no other that a seek created.
func (g *groupCopy) copySettings(ctx context.Context, settings client.GroupSettings) error {
	request := client.ConfigureGroupRequest{
		Group: g.group.Name, Queue: g.queue.Name,
		MaxInFlight: &settings.MaxInFlight, RatePerSecond: &settings.RatePerSecond, Paused: &settings.Paused,
		Topics: new(settings.Topics.Patterns()), Filter: &settings.Filter,
		MaxOpen: &settings.MaxOpen, Fair: &settings.Fair, HistorySeconds: &settings.HistorySeconds,
		MaxInFlightPerPartition: &settings.MaxInFlightPerPartition,
	}
	request.Mode, request.From = g.subscription()

	// A group whose first pop will choose its mode is reported with partition delivery, so that is not always named.
	if g.source.leasesMessages() || g.target.leasesMessages() && !g.source.awaitsMode() {
		request.Delivery = settings.Delivery
	}

	if _, err := g.queue.To.ConfigureGroup(ctx, request); err != nil {
		return fmt.Errorf("copy settings: %w", err)
	}
	return nil
}

// subscription returns the source's start position, as the parameters of a pop.
func (g *groupCopy) subscription() (mode, from string) {
	if g.group.SubscriptionMode == "timestamp" && g.group.SubscribedAt != nil {
		return "", g.group.SubscribedAt.Format(time.RFC3339Nano)
	}
	return g.group.SubscriptionMode, ""
}

// register subscribes a group with partition delivery to partitions that are created later. It uses a pop, which works
// on every release and carries conflation, but may lease a message.
func (g *groupCopy) register(ctx context.Context) error {
	q := g.queue
	if g.group.SubscriptionMode == "" || g.group.Name == client.QueueMode {
		return nil
	}

	state, err := q.To.Delivery(ctx, client.DeliveryQuery{Queue: q.Name, Group: g.group.Name})
	if err != nil || state.Subscription != nil && state.Subscription.Mode != "" {
		return err
	}

	pop := client.PopRequest{
		Queue:      q.Name,
		Group:      g.group.Name,
		Batch:      1,
		Partitions: 1,
		Conflation: g.group.Conflation,
	}
	pop.Mode, pop.From = g.subscription()
	leased, err := q.To.Pop(ctx, pop)
	if leased == nil {
		return err
	}

	p, _ := g.afterSeek(leased.Partition)
	return g.seek(ctx, leased.Partition, p.next) // ends the lease
}
