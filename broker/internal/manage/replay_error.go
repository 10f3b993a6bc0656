package manage

import (
	"bytes"
	"context"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/internal/domain/audit"
)

// errorScan is what a request has found of the dead letters whose error has its text.
type errorScan struct {
	// ids are the dead letters to replay, oldest failure first.
	ids []int64
	// refused is the oldest match that its group cannot receive, or 0.
	refused int64
	// counts has all matches as Remaining.
	counts ReplayCounts
}

// replayByError is ReplayMany with ErrorContains, for a queue whose errors the database may be unable to read. Clients
// repeat the request until none remain, so it reads the errors of the whole selection, as the database would.
func (svc *Service) replayByError(ctx context.Context, r *ReplayManyRequest, selection store.LetterFilter,
) (ReplayCounts, error) {
	found, err := svc.scanErrors(ctx, r, selection)
	if err != nil || r.DryRun {
		return found.counts, err
	}

	// As in replaySelected, a dead letter that its group cannot receive gives the reason why some remain.
	if len(found.ids) == 0 && found.refused != 0 {
		found.ids = []int64{found.refused}
	}

	ctx, work := audit.Begin(ctx, noteRestart(r.change(), r.Restart))
	replayed, _, err := svc.replayIDs(ctx, r, selection.Queue, found.ids)
	work.End(ctx, err)

	found.counts.Replayed = replayed
	found.counts.Remaining -= replayed
	return found.counts, err
}

func (svc *Service) scanErrors(ctx context.Context, r *ReplayManyRequest, selection store.LetterFilter,
) (found errorScan, _ error) {
	page := store.ReplayScan{Filter: selection, Limit: MaxReplayBatch, MaxBytes: replayBytes, WithoutPayloads: true}
	for {
		letters, err := store.ScanReplayable(ctx, svc.db, page)
		if err != nil || len(letters) == 0 {
			return found, contract.MarkUnreachable(err)
		}

		for i := range letters {
			matches, err := svc.errorMatches(r, selection.Queue, &letters[i])
			if err != nil {
				found.counts.Unreadable++
			}
			if matches {
				found.add(r, &letters[i])
			}
		}

		last := &letters[len(letters)-1]
		page.FailedAt, page.ID = &last.FailedAt, last.ID
	}
}

func (s *errorScan) add(r *ReplayManyRequest, match *store.ScannedLetter) {
	s.counts.Remaining++

	isRefused := r.Scope == ScopeGroup && !match.Receivable
	switch {
	case isRefused && s.refused == 0:
		s.refused = match.ID
	case !isRefused && len(s.ids) < r.Limit:
		s.ids = append(s.ids, match.ID)
	}
}

// errorMatches reports whether the dead letter's error has the request's text. It fails if that cannot be decrypted.
func (svc *Service) errorMatches(r *ReplayManyRequest, queue int64, l *store.ScannedLetter) (bool, error) {
	text, err := svc.keys.OpenError(queue, l.Error)
	if err != nil {
		return false, err
	}
	return bytes.Contains(text, []byte(r.ErrorContains)), nil
}
