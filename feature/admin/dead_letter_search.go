package admin

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/feature/admin/store"
	"waggle/internal/domain/letterpos"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/textsearch"
	"waggle/pg"
)

// The limits of one search in dead letters, and of each page that it reads.
const (
	letterScanCount = 100_000
	letterScanBytes = 32 << 20
	letterScanTime  = 2 * time.Second
	letterPageCount = 1000
	letterPageBytes = 4 << 20
)

// DeadLetterSearch selects dead letters by their content.
type DeadLetterSearch struct {
	// Queue and Group are names, or empty for all.
	Queue, Group string
	// Contains is a part of the error, payload, key, transaction ID, or a header. See package textsearch.
	Contains []byte
	// After is the NextAfter of the previous result.
	After string
	// Limit is the most dead letters to return. Below 1 counts as 1.
	Limit int
	// Task, unless it is empty, is the value of the header waggle-task.
	Task string
}

// FoundDeadLetters is what one scan found, and how far it came.
type FoundDeadLetters struct {
	// Letters are the matches, newest failure first. There can be none although NextAfter is set.
	Letters []DeadLetter
	// Scanned counts the dead letters that were examined.
	Scanned int64
	// Unreadable counts those that could not be decrypted. Only their readable parts were compared.
	Unreadable int64
	// NextAfter continues the scan. It is empty once the oldest dead letter has been examined.
	NextAfter string
}

// SearchDeadLetters scans a bounded part of the tenant's dead letters. It compares in the broker, because the database
// cannot read encrypted payloads. Its errors include ErrBadAfter.
func (r *Reader) SearchDeadLetters(ctx context.Context, tenant uuid.UUID, search DeadLetterSearch,
) (found FoundDeadLetters, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), queryTimeout)
	defer cancel()

	firstPage := min(max(search.Limit, 1), letterPageCount) + 1 // enough if all match
	scan := store.DeadLetterScan{Group: given(search.Group), Limit: firstPage, MaxBytes: letterPageBytes}
	var valid bool
	scan.FailedAt, scan.ID, valid = letterpos.Parse(search.After)
	if !valid {
		return found, ErrBadAfter
	}
	scan.Queues, err = r.inspectableQueues(ctx, tenant, search.Queue)
	if err != nil {
		return found, err
	}

	pattern := textsearch.New(search.Contains)
	began := time.Now()
	for read := 0; ; {
		rows, err := store.ScanDeadLetters(ctx, r.db, scan)
		if err != nil {
			return found, failed("search dead letters", err)
		}
		if len(rows) == 0 {
			return found, nil
		}
		scan.Limit = letterPageCount

		for i := range rows {
			spent := found.Scanned >= letterScanCount || read >= letterScanBytes
			if spent || len(found.Letters) >= max(search.Limit, 1) {
				found.NextAfter = letterpos.Format(*scan.FailedAt, scan.ID)
				return found, nil
			}
			read += r.examineLetter(&rows[i], search.Task, pattern, &found)
			scan.FailedAt, scan.ID = &rows[i].FailedAt, rows[i].ID
		}

		if time.Since(began) >= letterScanTime {
			found.NextAfter = letterpos.Format(*scan.FailedAt, scan.ID)
			return found, nil
		}
	}
}

// examineLetter adds a dead letter to the result if it matches, and returns its size.
func (r *Reader) examineLetter(
	row *pg.ListedDeadLetter, task string, pattern *textsearch.Pattern, found *FoundDeadLetters,
) int {
	found.Scanned++
	errorText, textErr := r.keys.OpenError(row.QueueID, row.Error)
	matches := pattern.InText(errorText) || pattern.InText([]byte(row.TransactionID))

	metadata, payload, err := r.openLetter(row)
	if err != nil {
		payload = closedPayload
	}
	if err != nil || textErr != nil {
		found.Unreadable++
	}
	hasTask := task == "" || taskinfo.TaskOf(metadata.Headers()) == task
	if hasTask && (matches || err == nil && contentContains(metadata, payload, pattern)) {
		found.Letters = append(found.Letters, r.letterOf(row, metadata, payload))
	}
	return len(row.Error) + max(len(row.Payload), len(payload))
}

func contentContains(metadata segment.Metadata, payload []byte, pattern *textsearch.Pattern) bool {
	if key, _ := metadata.RawKey(); pattern.InText(key) {
		return true
	}
	for name, value := range metadata.RawHeaders() {
		if pattern.InText(name) || pattern.InText(value) {
			return true
		}
	}
	for _, attribute := range metadata.Attributes().Message {
		if pattern.InText([]byte(attribute.Name)) || pattern.InText(attribute.Value) {
			return true
		}
	}
	return metadata.Encoding().Contains(payload, pattern)
}
