// Package dropped records the jobs that a removal of messages or a seek takes from their groups. Both move cursors,
// which alone would not tell those jobs from completed ones. The caller therefore reads what is unfinished before its
// change, and records afterwards what the change has passed, in the same transaction.
//
// It concerns groups with key or message delivery, whose IDs are negative.
package dropped

import (
	"context"
	"embed"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Removal follows one transaction that raises the start of logs. It records unread jobs. An open one may still be
// completed, so it is left to the round that drops it.
type Removal struct {
	// Reason is recorded for the jobs.
	Reason jobinfo.Reason

	// These are the columns of read_unread.sql.
	partitions, groups, firsts []int64
	forAll                     []bool
}

// Lock adds the locking of the groups that may lose unread jobs, so that no round delivers one that is being recorded.
// The batch must have locked the partitions. Each loses what is below its offset, or older than one of its two ages in
// seconds. Missing ages select nothing.
func (r *Removal) Lock(batch *pgx.Batch, partitions, below []int64, retention, maxWait []*float64) {
	batch.Queue(sql("lock_groups"), partitions, below, retention, maxWait)
}

// Read adds the reading of the groups' positions, which must directly precede the removal.
func (r *Removal) Read(batch *pgx.Batch, partitions []int64) {
	batch.Queue(sql("read_unread"), partitions).QueryRow(func(row pgx.Row) error {
		return row.Scan(&r.partitions, &r.groups, &r.firsts, &r.forAll)
	})
}

// Record follows the removal. It sends nothing if no job was unfinished.
func (r *Removal) Record(ctx context.Context, tx pgx.Tx) error {
	if len(r.partitions) == 0 {
		return nil
	}
	_, err := tx.Exec(ctx, sql("record_removal"), r.partitions, r.groups, r.firsts, r.forAll, string(r.Reason))
	return err
}

// Seek follows one page of a seek, under the lock of its group.
type Seek struct {
	// Reason is recorded for the jobs.
	Reason jobinfo.Reason
	// Queue and Group are row IDs.
	Queue, Group int64

	// firsts has the first unread offset of each partition.
	partitions, firsts []int64
}

// Read precedes the move. It covers up to limit partitions after a name, or from it if inclusive.
func (s *Seek) Read(ctx context.Context, tx pgx.Tx, after string, inclusive bool, limit int) error {
	if s.Group >= 0 {
		return nil
	}
	return tx.QueryRow(ctx, sql("read_page"), s.Queue, s.Group, after, inclusive, limit).Scan(&s.partitions, &s.firsts)
}

// Record follows the move or deletion of the cursors, and precedes the deletion of the open messages. It also deletes
// the records of jobs that are unread again.
func (s *Seek) Record(ctx context.Context, tx pgx.Tx) error {
	if len(s.partitions) == 0 {
		return nil
	}

	var batch pgx.Batch
	batch.Queue(sql("trim"), s.Group, s.partitions)
	batch.Queue(sql("record_seek"), s.Group, s.partitions, s.firsts, string(s.Reason))
	return tx.SendBatch(ctx, &batch).Close()
}
