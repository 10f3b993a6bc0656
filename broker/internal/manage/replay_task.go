package manage

import (
	"context"
	"time"

	"waggle/broker/internal/codec"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/letterpos"
	"waggle/internal/domain/taskinfo"
)

// A scan for a task reads no further page once it has reached one of these limits.
const (
	taskScanCount = 20_000
	taskScanBytes = 32 << 20
	taskScanTime  = 2 * time.Second
)

// taskScan is what one request found of a task's dead letters.
type taskScan struct {
	// ids are the dead letters to replay, oldest failure first.
	ids []int64
	// before has, for each of them, the result of a request that stops just before it.
	before []ReplayCounts
	// counts is the result of a request that replays them all, without Replayed.
	counts ReplayCounts
}

// replayTask is ReplayMany with a Task. Headers may be encrypted, so the broker reads the dead letters, a part in each
// request. The parts do not overlap, and their counts add up. That also holds after an error, if Replayed is not 0.
func (svc *Service) replayTask(ctx context.Context, r *ReplayManyRequest, selection store.LetterFilter,
) (ReplayCounts, error) {
	found, err := svc.scanForTask(ctx, r, selection)
	if err != nil || len(found.ids) == 0 {
		return found.counts, err
	}

	ctx, work := audit.Begin(ctx, noteRestart(r.change(), r.Restart))
	replayed, rest, err := svc.replayIDs(ctx, r, selection.Queue, found.ids)
	work.End(ctx, err)

	counts := found.counts
	if len(rest) > 0 {
		counts = found.before[len(found.ids)-len(rest)]
	}
	counts.Replayed = replayed
	return counts, err
}

func (svc *Service) scanForTask(ctx context.Context, r *ReplayManyRequest, selection store.LetterFilter,
) (found taskScan, err error) {
	failedAt, id, valid := letterpos.Parse(r.After)
	if !valid {
		return found, contract.InvalidSetting("after", "must be the nextAfter value of the previous response")
	}
	page := store.ReplayScan{
		Filter: selection, FailedAt: failedAt, ID: id, Limit: MaxReplayBatch,
		MaxBytes: replayBytes,
	}

	var count, bytes int
	for began := time.Now(); count < taskScanCount && bytes < taskScanBytes; {
		letters, err := store.ScanReplayable(ctx, svc.db, page)
		if err != nil || len(letters) == 0 {
			return found, contract.MarkUnreachable(err)
		}

		for i := 0; i < len(letters) && len(found.ids) < r.Limit; i++ {
			l := &letters[i]
			svc.examineLetter(r, selection.Queue, l, &found)
			page.FailedAt, page.ID = &l.FailedAt, l.ID
			count++
			bytes += l.Bytes
		}
		if len(found.ids) == r.Limit || time.Since(began) >= taskScanTime {
			break
		}
	}

	found.counts.NextAfter = letterpos.Format(*page.FailedAt, page.ID)
	return found, nil
}

// examineLetter only counts a match that its group cannot receive, so that it does not keep the others waiting.
func (svc *Service) examineLetter(r *ReplayManyRequest, queue int64, l *store.ScannedLetter, found *taskScan) {
	matches, err := svc.errorMatches(r, queue, l)
	if err != nil {
		found.counts.Unreadable++
	}
	if !matches {
		return
	}

	place := codec.LetterPlace{Queue: queue, Partition: l.Partition, Offset: l.Offset, Group: l.Group}
	metadata, _, err := svc.codec.DecodeLetter(place, l.Payload, l.Sealed)
	switch {
	case err != nil:
		found.counts.Unreadable++
	case taskinfo.TaskOf(metadata.Headers()) != r.Task:
	case r.DryRun || r.Scope == ScopeGroup && !l.Receivable:
		found.counts.Remaining++
	default:
		before := found.counts
		before.NextAfter = letterpos.Format(l.FailedAt, l.ID-1)
		found.ids = append(found.ids, l.ID)
		found.before = append(found.before, before)
	}
}
