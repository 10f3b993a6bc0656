package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/delivery"
	"waggle/broker/segment"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/retryqueue"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// ReplayScope says who receives a replayed dead letter.
type ReplayScope string

// The scopes of a replay.
const (
	// ScopeQueue appends the message to the log again, so that every group receives it.
	ScopeQueue ReplayScope = "queue"
	// ScopeGroup delivers the message only to the group that failed it.
	ScopeGroup ReplayScope = "group"
)

// Limits of replays.
const (
	// MaxReplayBatch is the most dead letters that one call of ReplayMany replays.
	MaxReplayBatch = 1000
	// MaxPendingReplays is how many replayed messages of one group can be waiting to be settled.
	MaxPendingReplays = 100_000
)

const (
	// replayBytes bounds the payloads that are read at a time, to check them and find their keys.
	replayBytes = 8 << 20
	// replayTime is the time after which ReplayMany begins no further transaction.
	replayTime = 3 * time.Second
)

// ErrReplayRefused is wrapped by errors that refuse a replay because of the group's state. The dead letter is kept.
var ErrReplayRefused = errors.New("the dead letter cannot be replayed for its group")

// ReplayManyRequest selects the dead letters of one queue.
type ReplayManyRequest struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is required.
	Queue string
	// Group, if not nil, selects one consumer group.
	Group *string
	// ErrorContains selects dead letters whose error has this text. Case matters.
	ErrorContains string
	// From and To, if not zero, select dead letters that failed at or after From, and before To.
	From, To time.Time
	// Limit is the most dead letters to replay. Zero and values above MaxReplayBatch mean MaxReplayBatch.
	Limit int
	// Scope defaults to ScopeGroup.
	Scope ReplayScope
	// DryRun counts without replaying.
	DryRun bool
}

// ReplayCounts is the result of ReplayMany.
type ReplayCounts struct {
	// Replayed is the number of dead letters that were replayed. It is 0 for a dry run.
	Replayed int
	// Remaining is the number of dead letters that still match.
	Remaining int
}

func (s ReplayScope) check() error {
	if s != "" && s != ScopeQueue && s != ScopeGroup {
		return invalidSetting("scope", "must be group or queue")
	}
	return nil
}

func (r *ReplayRequest) check() error {
	if r.Scope == ScopeGroup && (r.Queue != nil || r.Partition != nil) {
		return invalidSetting("scope", "must be queue to replay into another queue or partition")
	}
	return r.Scope.check()
}

// replayForGroup is Replay with ScopeGroup.
func (b *Broker) replayForGroup(ctx context.Context, tenant uuid.UUID, letter *pg.ListedDeadLetter) (Replayed, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	if err := b.db.RequireStep(ctx, migration.OpenMessages); err != nil {
		return Replayed{}, unreachable(err)
	}

	letters, err := b.db.ReplayLetters(ctx, letter.QueueID, []int64{letter.ID}, replayBytes)
	if err != nil {
		return Replayed{}, unavailable(err)
	}
	replayed, err := b.makeReplays(ctx, queueKey{tenant, letter.Queue}, letter.QueueID, letters)
	if err != nil {
		return Replayed{}, err
	}
	if replayed == 0 {
		return Replayed{}, ErrNoDeadLetter
	}

	return Replayed{
		ID: letter.ID, Queue: letter.Queue, Partition: letter.Partition, Group: letter.Group,
		TransactionID: letter.TransactionID, Offset: letter.Offset,
		As: PushResult{MessageID: letters[0].MessageID, TransactionID: letter.TransactionID, Status: Queued},
	}, nil
}

// ReplayMany replays the oldest dead letters that match, for a few seconds at most. Call it again while some remain.
// After an error, Replayed counts those that were replayed before it. The errors include ErrNotFound for the queue,
// ErrReplayRefused, *InvalidOptionError and pg.ErrNotFinalized.
func (b *Broker) ReplayMany(ctx context.Context, r ReplayManyRequest) (counts ReplayCounts, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), groupTimeout)
	defer cancel()

	r.Scope = cmp.Or(r.Scope, ScopeGroup)
	if r.Limit <= 0 || r.Limit > MaxReplayBatch {
		r.Limit = MaxReplayBatch
	}
	selection, err := b.selectLetters(ctx, &r)
	if err != nil {
		return counts, err
	}

	if !r.DryRun {
		ctx, work := audit.Begin(ctx, r.change())
		counts.Replayed, err = b.replaySelected(ctx, &r, selection)
		work.End(ctx, err)
		if err != nil {
			return counts, err
		}
	}
	counts.Remaining, err = b.db.CountReplayable(ctx, selection)
	return counts, unreachable(err)
}

// selectLetters checks the request and finds its queue.
func (b *Broker) selectLetters(ctx context.Context, r *ReplayManyRequest) (pg.LetterFilter, error) {
	selection := pg.LetterFilter{ErrorContains: r.ErrorContains, From: r.From, To: r.To}
	if err := r.Scope.check(); err != nil {
		return selection, err
	}
	if !storableName(r.Queue) {
		return selection, ErrNotFound
	}
	if r.Scope == ScopeGroup {
		if err := b.db.RequireStep(ctx, migration.OpenMessages); err != nil {
			return selection, unreachable(err)
		}
	}

	queues, err := b.db.FindQueues(ctx, []pg.QueueName{{Tenant: r.Tenant, Name: r.Queue}})
	if err != nil {
		return selection, unavailable(err)
	}
	if len(queues) == 0 {
		return selection, ErrNotFound
	}

	selection.Queue = queues[0].ID
	if r.Group != nil {
		selection.Group = new(storableText(cmp.Or(*r.Group, QueueMode)))
	}
	return selection, nil
}

func (b *Broker) replaySelected(ctx context.Context, r *ReplayManyRequest, selection pg.LetterFilter) (int, error) {
	// Dead letters that their group cannot receive must not keep the others waiting. They are tried last, and give
	// the reason why some remain.
	ids, err := b.db.PickReplayable(ctx, selection, r.Scope == ScopeGroup, r.Limit)
	if err == nil && len(ids) == 0 && r.Scope == ScopeGroup {
		ids, err = b.db.PickReplayable(ctx, selection, false, 1)
	}
	if err != nil {
		return 0, unreachable(err)
	}

	replayed := 0
	for began := time.Now(); len(ids) > 0 && time.Since(began) < replayTime; {
		var count int
		if r.Scope == ScopeGroup {
			count, ids, err = b.replayNextForGroups(ctx, queueKey{r.Tenant, r.Queue}, selection.Queue, ids)
		} else {
			count, ids, err = b.replayNextForQueue(ctx, r.Tenant, ids)
		}

		replayed += count
		if err != nil {
			return replayed, err
		}
	}
	return replayed, nil
}

// replayNextForQueue appends the first of the dead letters, unless it is gone.
func (b *Broker) replayNextForQueue(ctx context.Context, tenant uuid.UUID, ids []int64,
) (replayed int, rest []int64, err error) {
	_, err = b.Replay(ctx, ReplayRequest{Tenant: tenant, ID: strconv.FormatInt(ids[0], 10)})
	switch {
	case errors.Is(err, ErrNoDeadLetter):
		return 0, ids[1:], nil
	case err != nil:
		return 0, nil, err
	}
	return 1, ids[1:], nil
}

// replayNextForGroups replays as many of the dead letters as fit one transaction.
func (b *Broker) replayNextForGroups(ctx context.Context, key queueKey, queue int64, ids []int64,
) (replayed int, rest []int64, err error) {
	letters, err := b.db.ReplayLetters(ctx, queue, ids, replayBytes)
	if err != nil || len(letters) == 0 {
		return 0, nil, unreachable(err)
	}

	last := slices.Index(ids, letters[len(letters)-1].ID)
	replayed, err = b.makeReplays(ctx, key, queue, letters)
	return replayed, ids[last+1:], err
}

// makeReplays turns dead letters into replays, and tells their groups' consumers.
func (b *Broker) makeReplays(ctx context.Context, key queueKey, queue int64, letters []pg.ReplayLetter) (int, error) {
	for i := range letters {
		l := &letters[i]
		if l.Payload == nil {
			continue
		}
		place := letterPlace{queue: queue, partition: l.Partition, offset: l.Offset, group: l.Group}
		metadata, _, err := b.openLetter(place, l.Payload, l.Sealed)
		if err != nil {
			return 0, fmt.Errorf("dead letter %d: %w", l.ID, sealedError(key.name, err))
		}
		l.KeyHash = delivery.KeyHash(metadata)
	}

	var result pg.GroupReplays
	err := b.inTurn(ctx, b.activities.of(queue), func() (err error) {
		result, err = b.db.ReplayForGroups(ctx, queue, letters, MaxPendingReplays)
		return err
	})
	if err != nil {
		return 0, unreachable(err)
	}

	if result.Replayed > 0 {
		b.announceReplays(ctx, key, queue, result.Groups)
	}
	return result.Replayed, replayRefusal(&result)
}

func replayRefusal(result *pg.GroupReplays) error {
	const appendInstead = "replay it with the scope queue, which delivers it to every group"
	l := result.Refused
	switch {
	case l == nil:
		return nil
	case result.Full:
		return fmt.Errorf("%w: %d replayed messages are already waiting for group %q; try again when it has "+
			"consumed some", ErrReplayRefused, MaxPendingReplays, l.Group)
	case l.Offset < 0:
		return fmt.Errorf("%w: dead letter %d was rejected before it entered the queue; %s",
			ErrReplayRefused, l.ID, appendInstead)
	default:
		return fmt.Errorf("%w: group %q of dead letter %d was deleted; start its consumer again, or %s",
			ErrReplayRefused, l.Group, l.ID, appendInstead)
	}
}

// announceReplays wakes waiting pops. If it fails, the next poll finds the replays.
func (b *Broker) announceReplays(ctx context.Context, key queueKey, queue int64, groups map[string]int64) {
	for name, id := range groups {
		if !pg.TracksMessages(id) {
			continue
		}
		group := delivery.GroupRef{ID: id, Queue: queue, Name: name, History: pg.HistoryOf(ctx)}
		if err := b.delivery.Group(group).OpenReplays(); err != nil {
			b.log.Debug("replays not opened", zap.String("queue", key.name), zap.String("group", name), zap.Error(err))
		}
	}
	b.groupLimitsChanged(ctx, key, queue)
}

// groupLimitsChanged makes all brokers read the queue's options again.
func (b *Broker) groupLimitsChanged(ctx context.Context, key queueKey, queue int64) {
	b.catalog.invalidate(key)
	q, err := b.catalog.reload(ctx, queue)
	if err != nil || q == nil {
		return // claims and polls notice the new version
	}
	b.watch.reconfigured(&key.tenant, key.name)
	b.hints.Invalidate(key.tenant, key.name, q.version)
}

// letterPlace is what the encryption of a dead letter or replay is bound to.
type letterPlace struct {
	queue, partition, offset int64
	group                    string
}

// openLetter decodes a dead letter or pending replay for delivery. Its attempts start again, also in a retry queue.
func (b *Broker) openLetter(at letterPlace, stored []byte, sealed bool) (segment.Metadata, []byte, error) {
	var opener segment.Opener
	if sealed {
		opener = b.config.Keys.DeadLetter(at.queue, at.partition, at.offset, at.group)
	}
	metadata, payload, err := segment.DecodeLetter(stored, opener)
	if len(metadata) > 0 {
		metadata = metadata.WithoutHeader(retryqueue.FailuresHeader)
	}
	return metadata, payload, err
}
