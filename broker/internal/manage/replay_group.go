package manage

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

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/manage/store"
	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/taskinfo"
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
	// Task selects dead letters by the header waggle-task. One call then scans only a part of them.
	Task string
	// After is the NextAfter of the previous call with this Task.
	After string
	// Restart is as in ReplayRequest.
	Restart bool
}

// ReplayCounts is the result of ReplayMany.
type ReplayCounts struct {
	// Replayed is the number of dead letters that were replayed. It is 0 for a dry run.
	Replayed int
	// Remaining is the number of dead letters that still match. With a Task, it covers only the scanned part.
	Remaining int
	// Unreadable counts those whose task or error could not be compared, because they could not be decrypted.
	Unreadable int
	// NextAfter continues the scan for a Task. It is empty at the end.
	NextAfter string
}

func (s ReplayScope) check() error {
	if s != "" && s != ScopeQueue && s != ScopeGroup {
		return contract.InvalidSetting("scope", "must be group or queue")
	}
	return nil
}

func (r *ReplayRequest) check() error {
	if r.Scope == ScopeGroup && (r.Queue != nil || r.Partition != nil) {
		return contract.InvalidSetting("scope", "must be queue to replay into another queue or partition")
	}
	return r.Scope.check()
}

// replayForGroup is Replay with ScopeGroup.
func (svc *Service) replayForGroup(
	ctx context.Context, r *ReplayRequest, letter *pg.ListedDeadLetter,
) (Replayed, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	letters, err := store.ReplayLetters(ctx, svc.db, letter.QueueID, []int64{letter.ID}, replayBytes)
	if err != nil {
		return Replayed{}, contract.ReadFailure(err)
	}
	key := catalog.QueueKey{Tenant: r.Tenant, Name: letter.Queue}
	replayed, err := svc.makeReplays(ctx, key, letter.QueueID, letters, r.Restart)
	if err != nil {
		return Replayed{}, err
	}
	if replayed == 0 {
		return Replayed{}, contract.ErrNoDeadLetter
	}

	return Replayed{
		ID: letter.ID, Queue: letter.Queue, Partition: letter.Partition, Group: letter.Group,
		TransactionID: letter.TransactionID, Offset: letter.Offset, Scope: ScopeGroup,
		As: commit.PushResult{
			MessageID: letters[0].MessageID, TransactionID: letter.TransactionID, Status: commit.Queued,
		},
	}, nil
}

// ReplayMany replays the oldest dead letters that match, for a few seconds at most. Call it again while some remain.
// After an error, Replayed counts those that were replayed before it. The errors include ErrNotFound for the queue,
// ErrReplayRefused, *InvalidOptionError and pg.ErrNotFinalized.
func (svc *Service) ReplayMany(ctx context.Context, r ReplayManyRequest) (counts ReplayCounts, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Bulk)
	defer cancel()

	r.Scope = cmp.Or(r.Scope, ScopeGroup)
	if r.Limit <= 0 || r.Limit > MaxReplayBatch {
		r.Limit = MaxReplayBatch
	}
	selection, everEncrypted, err := svc.selectLetters(ctx, &r)
	switch {
	case err != nil:
		return counts, err
	case r.Task != "":
		return svc.replayTask(ctx, &r, selection)
	case r.ErrorContains != "" && everEncrypted:
		return svc.replayByError(ctx, &r, selection)
	}

	if !r.DryRun {
		ctx, work := audit.Begin(ctx, noteRestart(r.change(), r.Restart))
		counts.Replayed, err = svc.replaySelected(ctx, &r, selection)
		work.End(ctx, err)
		if err != nil {
			return counts, err
		}
	}
	counts.Remaining, err = store.CountReplayable(ctx, svc.db, selection)
	return counts, contract.MarkUnreachable(err)
}

// selectLetters checks the request and finds its queue.
func (svc *Service) selectLetters(ctx context.Context, r *ReplayManyRequest,
) (selection store.LetterFilter, everEncrypted bool, _ error) {
	selection = store.LetterFilter{ErrorContains: r.ErrorContains, From: r.From, To: r.To}
	if err := r.Scope.check(); err != nil {
		return selection, false, err
	}
	if !contract.ValidName(r.Queue) {
		return selection, false, contract.ErrNotFound
	}
	if err := svc.checkRestart(ctx, r.Restart); err != nil {
		return selection, false, err
	}

	queues, err := svc.db.FindQueues(ctx, []pg.QueueName{{Tenant: r.Tenant, Name: r.Queue}})
	if err != nil {
		return selection, false, contract.ReadFailure(err)
	}
	if len(queues) == 0 {
		return selection, false, contract.ErrNotFound
	}

	selection.Queue = queues[0].ID
	if r.Group != nil {
		selection.Group = new(contract.CleanText(cmp.Or(*r.Group, contract.QueueMode)))
	}

	stored, _ := options.Parse(queues[0].Options) // unreadable options count as defaults, as in the catalog
	return selection, stored.EncryptionEnabled || stored.EverEncrypted, nil
}

func (svc *Service) replaySelected(
	ctx context.Context, r *ReplayManyRequest, selection store.LetterFilter,
) (int, error) {
	// Dead letters that their group cannot receive must not keep the others waiting. They are tried last, and give
	// the reason why some remain.
	ids, err := store.PickReplayable(ctx, svc.db, selection, r.Scope == ScopeGroup, r.Limit)
	if err == nil && len(ids) == 0 && r.Scope == ScopeGroup {
		ids, err = store.PickReplayable(ctx, svc.db, selection, false, 1)
	}
	if err != nil {
		return 0, contract.MarkUnreachable(err)
	}

	replayed, _, err := svc.replayIDs(ctx, r, selection.Queue, ids)
	return replayed, err
}

// replayIDs replays dead letters in order, until an error or the time limit. The rest may not have been replayed.
func (svc *Service) replayIDs(ctx context.Context, r *ReplayManyRequest, queue int64, ids []int64,
) (replayed int, rest []int64, err error) {
	for began := time.Now(); len(ids) > 0 && time.Since(began) < svc.timing.Replay; {
		var count int
		if r.Scope == ScopeGroup {
			count, rest, err = svc.replayNextForGroups(ctx, r, queue, ids)
		} else {
			count, rest, err = svc.replayNextForQueue(ctx, r, ids)
		}

		replayed += count
		if err != nil {
			return replayed, ids, err
		}
		ids = rest
	}
	return replayed, ids, nil
}

// replayNextForQueue appends the first of the dead letters, unless it is gone.
func (svc *Service) replayNextForQueue(ctx context.Context, r *ReplayManyRequest, ids []int64,
) (replayed int, rest []int64, err error) {
	id := strconv.FormatInt(ids[0], 10)
	_, err = svc.Replay(ctx, ReplayRequest{Tenant: r.Tenant, ID: id, Scope: ScopeQueue, Restart: r.Restart})
	switch {
	case errors.Is(err, contract.ErrNoDeadLetter):
		return 0, ids[1:], nil
	case err != nil:
		return 0, nil, err
	}
	return 1, ids[1:], nil
}

// replayNextForGroups replays as many of the dead letters as fit one transaction.
func (svc *Service) replayNextForGroups(ctx context.Context, r *ReplayManyRequest, queue int64, ids []int64,
) (replayed int, rest []int64, err error) {
	letters, err := store.ReplayLetters(ctx, svc.db, queue, ids, replayBytes)
	if err != nil || len(letters) == 0 {
		return 0, nil, contract.MarkUnreachable(err)
	}

	if r.Restart {
		letters = letters[:min(len(letters), maxRestartBatch)]
	}
	last := slices.Index(ids, letters[len(letters)-1].ID)
	replayed, err = svc.makeReplays(ctx, catalog.QueueKey{Tenant: r.Tenant, Name: r.Queue}, queue, letters, r.Restart)
	return replayed, ids[last+1:], err
}

// makeReplays turns dead letters into replays, and tells their groups' consumers.
func (svc *Service) makeReplays(
	ctx context.Context, key catalog.QueueKey, queue int64, letters []pg.ReplayLetter, isRestart bool,
) (int, error) {
	restarted := map[int64]segment.Metadata{}
	for i := range letters {
		l := &letters[i]
		metadata, err := svc.metadataOf(queue, l)
		if err != nil {
			return 0, fmt.Errorf("dead letter %d: %w", l.ID, contract.AsSealedError(key.Name, err))
		}
		l.KeyHash = delivery.KeyHash(metadata)
		if isRestart && l.Group == taskinfo.Group {
			restarted[l.ID] = metadata
		}
	}
	var before pg.ReplayHook
	if len(restarted) > 0 {
		plan, err := svc.planRestart(ctx, queue, restarted)
		if err != nil {
			return 0, err
		}
		before = plan.forgetSteps
	}

	var result pg.GroupReplays
	err := svc.slots.ForQueue(ctx, svc.activities.Of(queue), func() (err error) {
		result, err = svc.db.ReplayForGroups(ctx, queue, letters, MaxPendingReplays, before)
		return err
	})
	if err != nil {
		return 0, contract.MarkUnreachable(err)
	}

	if result.Replayed > 0 {
		svc.announceReplays(ctx, key, queue, result.Groups)
	}
	return result.Replayed, replayRefusal(&result)
}

func (svc *Service) metadataOf(queue int64, l *pg.ReplayLetter) (segment.Metadata, error) {
	if l.Payload == nil {
		return nil, nil
	}
	place := codec.LetterPlace{Queue: queue, Partition: l.Partition, Offset: l.Offset, Group: l.Group}
	metadata, _, err := svc.codec.DecodeLetter(place, l.Payload, l.Sealed)
	return metadata, err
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
	case result.Kafka:
		return fmt.Errorf("%w: group %q of dead letter %d reads over Kafka, which delivers only the log; %s",
			ErrReplayRefused, l.Group, l.ID, appendInstead)
	case l.Offset < 0:
		return fmt.Errorf("%w: dead letter %d was rejected before it entered the queue; %s",
			ErrReplayRefused, l.ID, appendInstead)
	default:
		return fmt.Errorf("%w: group %q of dead letter %d was deleted; start its consumer again, or %s",
			ErrReplayRefused, l.Group, l.ID, appendInstead)
	}
}

// announceReplays wakes waiting pops. If it fails, the next poll finds the replays.
func (svc *Service) announceReplays(ctx context.Context, key catalog.QueueKey, queue int64, groups map[string]int64) {
	for name, id := range groups {
		if !pg.TracksMessages(id) {
			continue
		}
		group := delivery.GroupRef{ID: id, Queue: queue, Name: name, History: pg.HistoryOf(ctx)}
		if err := svc.delivery.Group(group).OpenReplays(); err != nil {
			svc.log.Debug("replays not opened",
				zap.String("queue", key.Name), zap.String("group", name), zap.Error(err))
		}
	}
	svc.dispatcher.Wakes().GroupLimitsChanged(ctx, key, queue)
}
