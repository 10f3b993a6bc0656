package manage

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/broker/internal/commit"
	deliverystore "waggle/broker/internal/delivery/store"
	"waggle/broker/internal/manage/store"
	"waggle/broker/segment"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// A replay with the scope queue appends a copy, which has a message ID and a transaction ID of its own. The copy of a
// job names the first of both, and its place is recorded for the handles of the group that had failed it.

// markCopy names the original in the copy of a job. The messages of a queue without jobs keep their headers. It returns
// the dead letter's message ID if the copy's place is to be recorded, and otherwise zero.
func (svc *Service) markCopy(
	ctx context.Context, letter *pg.ListedDeadLetter, item *commit.PushItem,
) (uuid.UUID, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	isJob, err := svc.isJob(ctx, letter, item.Metadata)
	if err != nil || !isJob {
		return uuid.Nil, err
	}
	messageID, err := svc.keptMessageID(ctx, letter)
	if err != nil {
		return uuid.Nil, err
	}

	var earlierOriginal, earlierFirst string
	item.Metadata, earlierOriginal = takeHeader(item.Metadata, jobinfo.ReplayOfHeader)
	if messageID != uuid.Nil {
		item.Metadata, earlierFirst = takeHeader(item.Metadata, jobinfo.FirstIDHeader)
	}

	headers, headerBytes := measureHeaders(item.Metadata)
	original := jobinfo.OriginalID(letter.TransactionID, earlierOriginal)
	replayOf, originalSuffix := jobinfo.NameOriginal(original, headers, headerBytes)
	item.Metadata = addHeader(item.Metadata, jobinfo.ReplayOfHeader, replayOf)

	if messageID != uuid.Nil {
		first, err := uuid.Parse(jobinfo.FirstID(messageID.String(), letter.TransactionID, earlierFirst))
		if err != nil { // a sender has imitated a copy
			first = messageID
		}
		headers, headerBytes = measureHeaders(item.Metadata)
		header, suffix := jobinfo.NameFirst(first, headers, headerBytes)
		item.Metadata = addHeader(item.Metadata, jobinfo.FirstIDHeader, header)
		item.TransactionID += suffix
	}
	item.TransactionID += originalSuffix
	return messageID, nil
}

// isJob reports whether a dead letter is that of a job. That of a task remains one while its group is deleted.
func (svc *Service) isJob(ctx context.Context, letter *pg.ListedDeadLetter, metadata segment.Metadata) (bool, error) {
	_, isOfApp := taskinfo.AppOf(letter.Queue)
	_, task := takeHeader(metadata, taskinfo.TaskHeader)
	if isOfApp && letter.Group == taskinfo.Group && task != "" {
		return true, nil
	}
	return deliverystore.HasGroups(ctx, svc.db, letter.QueueID)
}

// keptMessageID returns zero before migration.ReplayedJobs, and for a message that never entered its queue.
func (svc *Service) keptMessageID(ctx context.Context, letter *pg.ListedDeadLetter) (uuid.UUID, error) {
	err := svc.db.RequireStep(ctx, migration.ReplayedJobs)
	if errors.Is(err, pg.ErrNotFinalized) || letter.Offset < 0 {
		return uuid.Nil, nil
	}
	if err != nil {
		return uuid.Nil, err
	}
	return store.LetterMessageID(ctx, svc.db, letter.ID)
}

// recordCopy makes the handles and the flow of a job follow its copy in the same queue. messageID is from markCopy.
func (svc *Service) recordCopy(
	ctx context.Context, tx pg.Tx, letter *pg.ListedDeadLetter, messageID uuid.UUID, copied deliverystore.Place,
) error {
	// A sender can have used the copy's transaction ID, even for the failed message itself.
	isOlder := copied.Partition == letter.PartitionID && copied.Offset <= letter.Offset
	if messageID != uuid.Nil && !isOlder {
		if err := store.RecordCopy(ctx, tx, letter, messageID, copied.Partition, copied.Offset); err != nil {
			return err
		}
	}
	return pg.ResumeFlow(ctx, tx, letter, copied.Partition, copied.Offset)
}

// takeHeader returns a copy of the metadata without a header, and the header's value.
func takeHeader(metadata segment.Metadata, header string) (_ segment.Metadata, taken string) {
	for name, value := range metadata.Headers() {
		if string(name) == header {
			taken = string(value)
		}
	}
	return metadata.WithoutHeader(header), taken
}

// addHeader adds nothing for an empty value.
func addHeader(metadata segment.Metadata, name, value string) segment.Metadata {
	if value == "" {
		return metadata
	}
	return metadata.WithHeader([]byte(name), []byte(value))
}

func measureHeaders(metadata segment.Metadata) (count, size int) {
	for name, value := range metadata.Headers() {
		count++
		size += len(name) + len(value)
	}
	return count, size
}
