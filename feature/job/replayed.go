package job

import (
	"context"
	"errors"
	"strings"
	"unicode/utf8"

	"waggle/broker/wireid"
	"waggle/feature/job/store"
	"waggle/pg"
)

// A replay with the scope queue moves a job to a copy of its message. A name with an ID follows the job there, unless a
// seek has made the group read the original again. An offset names a place, and does not follow. Only the group whose
// dead letter was replayed is affected: for the others, the copy is a new job.

// maxFollows bounds the copies that one request follows. Each row names the latest copy, so a second one is a replay
// during the request.
const maxFollows = 16

// findCopy returns the latest copy of a job in the log. The result has no partition if there is none.
func (s *Service) findCopy(ctx context.Context, name Name, job located) (located, error) {
	if name.Offset != nil || job.timer != nil {
		return located{}, nil
	}

	replayed, err := store.FindCopy(ctx, s.env.DB, job.Place)
	if replayed == nil {
		return located{}, err
	}
	return job.movedTo(replayed), nil
}

func (job located) movedTo(place *store.Replayed) located {
	job.Partition, job.Offset, job.partitionName = place.Partition, place.Offset, place.PartitionName
	job.TransactionID = "" // a copy has its own
	return job
}

// findLatest is find that follows a replay.
func (s *Service) findLatest(ctx context.Context, name Name) (located, error) {
	job, err := s.find(ctx, name)
	if err != nil {
		return job, err
	}
	copied, err := s.findCopy(ctx, name, job)
	if copied.Partition == 0 {
		return job, err
	}

	original, err := s.inspect(ctx, job)
	if err != nil || !original.State.Final() {
		return job, err
	}
	return copied, nil
}

// findReplayed finds a job whose dead letter has outlasted its message and history, whether or not it was then
// replayed. It returns notFound if there is none.
func (s *Service) findReplayed(ctx context.Context, name Name, scope *store.Scope, notFound error) (located, error) {
	isGone := errors.Is(notFound, ErrNoMessage) || errors.Is(notFound, ErrDeleted)
	if !isGone || !pg.TracksMessages(scope.Group) {
		return located{}, notFound
	}

	job := inScope(name, scope)
	var replayed *store.Replayed
	var err error
	switch {
	case name.ID != nil:
		replayed, err = s.findCopyByID(ctx, job, name)
	case name.TransactionID != nil && isText(*name.TransactionID):
		job.TransactionID = *name.TransactionID
		replayed, err = s.searchReplayed(ctx, job, name, scope)
	}
	if err != nil {
		return located{}, err
	}
	if replayed == nil {
		return located{}, notFound
	}
	return job.movedTo(replayed), nil
}

// isText reports whether PostgreSQL accepts the string as text.
func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// findCopyByID serves a job whose partition was deleted after a replay into another one.
func (s *Service) findCopyByID(ctx context.Context, job located, name Name) (*store.Replayed, error) {
	place, ok := wireid.ParseMessage(*name.ID)
	if !ok {
		return nil, nil
	}
	job.Partition, job.Offset = place.Partition, place.Offset
	return store.FindCopyOf(ctx, s.env.DB, job.Place, *name.ID)
}

func (s *Service) searchReplayed(
	ctx context.Context, job located, name Name, scope *store.Scope,
) (*store.Replayed, error) {
	if err := s.searches.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.searches.Release(1)

	partitions := name.partitions(scope.Options)
	replayed, err := store.FindReplayed(ctx, s.env.DB, job.Place, partitions, name.MessageID)
	if replayed != nil || err != nil {
		return replayed, err
	}
	return store.FindLetter(ctx, s.env.DB, job.Place, partitions, name.MessageID)
}
