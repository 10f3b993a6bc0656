package delivery

import (
	"errors"
	"slices"

	"waggle/broker/internal/download"
	"waggle/internal/storage/objectread"
)

// missing asks for the download of a cold segment and of those listed after it, and returns why it is unreadable.
func (r *reader) missing(s *listedSegment) error {
	if r.wait == nil {
		return &UnreadableError{Cause: download.ErrLate}
	}

	references := [][]byte{s.reference}
	if s.askedBy != r.wait {
		s.askedBy = r.wait
		for _, later := range r.cold[slices.Index(r.cold, s)+1:] {
			later.askedBy = r.wait
			references = append(references, later.reference)
		}
	}
	return &UnreadableError{Cause: r.wait.Ask(references)}
}

// prefetch loads the listed segments that a claim is likely to need, and reports whether it should wait for cold ones.
// Once it has leased a message it cannot wait, and would return a short batch.
func (r *reader) prefetch(claim *Claim) (shouldWait bool, err error) {
	isForOthers := func(s *listedSegment) bool { return claim.Partition != 0 && s.Partition != claim.Partition }

	records, bytes := 0, 0
	for _, s := range slices.DeleteFunc(slices.Clone(r.pending), isForOthers) {
		if records >= claim.Batch || bytes >= claim.MaxBytes || r.exhausted() {
			break
		}
		if err := r.loadFrom(s); err != nil {
			return false, err
		}
		records += int(s.End() - max(s.Base, r.partitions[s.Partition].next))
		bytes += s.Size
	}

	// What follows a damaged segment in its partition is not worth waiting for.
	seen := map[int64]bool{}
	for _, s := range r.cold {
		if isForOthers(s) || seen[s.Partition] {
			continue
		}
		seen[s.Partition] = true
		if errors.Is(r.missing(s), download.ErrSoon) {
			return true, nil
		}
	}
	return false, nil
}

// isCold reports whether err is for a tiered body that has not arrived, or cannot be read.
func isCold(err error) bool {
	_, cold := errors.AsType[*objectread.Error](err)
	return cold
}
