package pg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/objectref"
	"waggle/pg/schema"
)

const (
	// recordsTogether bounds the segments that one transaction rewrites; a body has a megabyte at most, as a rule.
	recordsTogether = 20
	// recordsSlow is the duration from which a rewrite is near the time limits of its transaction.
	recordsSlow = time.Second
	// recordsPartitions and recordsPage bound the partitions and the segments that one statement looks through.
	recordsPartitions = 100
	recordsPage       = 1000
)

// Reformat is the stored form of a body in another format.
type Reformat func(from, to int16, count int, body []byte) ([]byte, error)

// AbsentIndexes looks for the indexes that are built beside traffic.
func (f *Fenced) AbsentIndexes(ctx context.Context) (absent []schema.Absent, err error) {
	err = f.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		absent, err = schema.AbsentIndexes(ctx, tx)
		return err
	})
	return absent, err
}

// Records rewrites what queues hold in later record formats than they write: `waggle migrate queue down` takes them back. One
// Records serves one reign: it remembers how far it has come. Two at once rewrite the same to the same.
type Records struct {
	fenced   *Fenced
	reformat Reformat
	// queue is the one that is being rewritten, 0 for none; partitions are those of it that are left, the first one behind offset.
	queue      int64
	format     int16
	partitions []int64
	offset     int64
	// together is the number of segments that the next transaction rewrites.
	together int
	// failed are queues that hold what cannot be read; they are tried again when the others are done.
	failed  []int64
	failure error
	// used says that a format after the first is in use, as far as the floor tells.
	used bool
}

// Records begins with the first queue.
func (f *Fenced) Records(reformat Reformat) *Records {
	return &Records{fenced: f, reformat: reformat, together: recordsTogether}
}

// Run rewrites some segments and counts them. more is false when no queue is left to look at.
func (r *Records) Run(ctx context.Context) (rows int64, more bool, err error) {
	if r.queue == 0 {
		found, err := r.pick(ctx)
		if err != nil {
			return 0, false, fmt.Errorf("find queues to rewrite: %w", err)
		}
		if !found {
			err, r.failed, r.failure = r.failure, nil, nil
			if r.used {
				err = errors.Join(err, r.lower(ctx, 0))
			}
			return 0, false, err
		}
	}
	if len(r.partitions) > 0 {
		began := time.Now()
		rows, err = r.rewrite(ctx)
		shrunk := r.adapt(time.Since(began))
		var unreadable *unreadableError
		switch {
		case errors.Is(err, errBodiesAreTiered):
			r.failed = append(r.failed, r.queue)
			r.queue = 0
			return 0, true, nil
		case errors.As(err, &unreadable):
			r.failed, r.failure = append(r.failed, r.queue), err
			r.queue = 0
			return 0, true, nil
		case LockTimedOut(err):
			// Retention, or another leader, is at the same segments. The job's own time bounds how often that is so.
			return 0, true, nil
		case err != nil && shrunk && ctx.Err() == nil:
			return 0, true, nil // a smaller batch may fit; any other cause shows again
		case err != nil:
			return 0, false, fmt.Errorf("rewrite segments: %w", err)
		}
	}
	if len(r.partitions) > 0 {
		return rows, true, nil
	}
	if err := r.lower(ctx, r.queue); LockTimedOut(err) {
		return rows, true, nil // another leader is at it; the next call does this only
	} else if errors.Is(err, errBodiesAreTiered) {
		r.failed = append(r.failed, r.queue)
	} else if errors.Is(err, errLettersHaveMetadata) || errors.Is(err, errLettersAreBinary) {
		r.failed, r.failure = append(r.failed, r.queue), err
	} else if err != nil {
		return rows, false, err
	}
	r.queue = 0
	return rows, true, nil
}

// lower lets the read floor of a queue fall that is rewritten, if it is not zero, and with it the floor of the database.
func (r *Records) lower(ctx context.Context, queue int64) error {
	err := r.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, statement("records_gate")); err != nil {
			return err
		}
		if queue != 0 {
			if err := r.checkReferences(ctx, tx); err != nil {
				return err
			}
			if err := r.checkBinaryLetters(ctx, tx); err != nil {
				return err
			}
			if err := r.checkLetters(ctx, tx); err != nil {
				return err
			}
			if _, err := tx.Exec(ctx, statement("records_done"), queue, r.format); err != nil {
				return err
			}
		}
		_, err := tx.Exec(ctx, statement("records_lower"))
		return err
	})
	if err != nil {
		return fmt.Errorf("lower read floor: %w", err)
	}
	return nil
}

// errBodiesAreTiered postpones a queue until the tiering job has brought its bodies back. It is no failure of the job.
var errBodiesAreTiered = errors.New("the queue has bodies in the object store")

// checkReferences finds references that were written behind the rewrite, while the downgrade was cancelled for a time.
func (r *Records) checkReferences(ctx context.Context, tx pgx.Tx) error {
	holds, err := holdsReferences(ctx, tx, r.queue)
	if holds {
		return errBodiesAreTiered
	}
	return err
}

var errLettersHaveMetadata = errors.New("the queue has dead letters with metadata, which needs record format 3: " +
	"delete them, or cancel the downgrade with `waggle migrate queue up`")

var errLettersAreBinary = errors.New("the queue has dead letters with binary payloads, which need record format 4: " +
	"delete them, or cancel the downgrade with `waggle migrate queue up`")

var errSuspendedJobs = errors.New("the queue has suspended jobs, which need its present record format: " +
	"let them finish, cancel them, or cancel the downgrade with `waggle migrate queue up`")

// The first bytes of a stored payload that has metadata, and of one that is binary.
const metadataMark, binaryMark = "\x00", "\x00\xff\xff\xff\xff\x7f"

// blameSuspendedJobs returns their error if they have payloads with the mark, because no list of dead letters shows
// them. Otherwise it returns the refusal.
func (r *Records) blameSuspendedJobs(ctx context.Context, tx pgx.Tx, mark string, refusal error) error {
	var found bool
	if err := tx.QueryRow(ctx, statement("records_suspended"), r.queue, []byte(mark)).Scan(&found); err != nil {
		return err
	}
	if found {
		return errSuspendedJobs
	}
	return refusal
}

// checkBinaryLetters is checkLetters for a downgrade from record format 4. It includes pending replays.
func (r *Records) checkBinaryLetters(ctx context.Context, tx pgx.Tx) error {
	if r.format >= binaryRecords {
		return nil
	}

	var found bool
	if err := tx.QueryRow(ctx, statement("replay_has_binary"), r.queue).Scan(&found); err != nil {
		return err
	}
	if found {
		return r.blameSuspendedJobs(ctx, tx, binaryMark, errLettersAreBinary)
	}
	return nil
}

// checkLetters keeps builds that cannot decode the queue's dead letters locked out.
func (r *Records) checkLetters(ctx context.Context, tx pgx.Tx) error {
	var found bool
	err := tx.QueryRow(ctx, statement("records_letters"), r.queue).Scan(&found)
	if err == nil && !found && r.format < metadataFormat {
		found, err = replaysHaveMetadata(ctx, tx, r.queue)
		if found {
			return r.blameSuspendedJobs(ctx, tx, metadataMark, errLettersHaveMetadata)
		}
	}
	if found && r.format < metadataFormat {
		return errLettersHaveMetadata
	}
	return err
}

func (r *Records) pick(ctx context.Context) (found bool, err error) {
	err = r.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		var queue *int64
		var format *int16
		r.queue = 0
		err := tx.QueryRow(ctx, statement("records_pick"), append([]int64{}, r.failed...)).Scan(&r.used, &queue, &format, &r.partitions)
		if err == nil && queue != nil {
			r.queue, r.format = *queue, *format
		}
		return err
	})
	r.offset = -1
	return r.queue != 0, err
}

// unreadableError names a segment that cannot be read.
type unreadableError struct {
	partition, offset int64
	err               error
}

func (e *unreadableError) Error() string {
	return fmt.Sprintf("cannot rewrite the segment at offset %d of partition %d, so the queue's read floor is unchanged: %v", e.offset, e.partition, e.err)
}

func (e *unreadableError) Unwrap() error { return e.err }

// adapt halves the batch after a slow rewrite, and doubles it after a quick one. It reports whether the batch shrank.
func (r *Records) adapt(took time.Duration) bool {
	if took >= recordsSlow && r.together > 1 {
		r.together /= 2
		return true
	}
	if took < recordsSlow/4 {
		r.together = min(2*r.together, recordsTogether)
	}
	return false
}

// rewrite looks at the next segments, and takes those that need it.
func (r *Records) rewrite(ctx context.Context) (rows int64, err error) {
	chunk := r.partitions[:min(len(r.partitions), recordsPartitions)]
	left, offset := r.partitions[len(chunk):], int64(-1)
	err = r.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		var last int64
		var partitions, offsets []int64
		err := tx.QueryRow(ctx, statement("records_page"), chunk, r.offset, recordsPage, r.format, r.together).
			Scan(&last, &offset, &partitions, &offsets)
		if errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		if err != nil {
			return err
		}
		if n := len(partitions); n == r.together {
			last, offset = partitions[n-1], offsets[n-1]
		}
		left = r.partitions[slices.Index(chunk, last):]
		if len(partitions) > 0 {
			rows, err = r.take(ctx, tx, partitions, offsets)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	r.partitions, r.offset = left, offset
	return rows, nil
}

// take rewrites the segments at the given places.
func (r *Records) take(ctx context.Context, tx pgx.Tx, partitions, offsets []int64) (rows int64, err error) {
	// Counters are locked before segments, as in retention.
	if _, err := tx.Exec(ctx, statement("statistics_lock"), partitions); err != nil {
		return 0, err
	}

	found, err := tx.Query(ctx, statement("records_lock"), partitions, offsets, r.format)
	if err != nil {
		return 0, err
	}
	partitions, offsets = nil, nil
	var formats []int16
	var bodies [][]byte
	var partition, offset int64
	var format int16
	var count int
	var body []byte
	_, err = pgx.ForEachRow(found, []any{&partition, &offset, &format, &count, &body}, func() error {
		if objectref.Is(body) {
			return errBodiesAreTiered
		}

		var fresh []byte
		if body != nil {
			var err error
			if fresh, err = r.reformat(format, r.format, count, body); err != nil {
				return &unreadableError{partition, offset, err}
			}
		}
		partitions, offsets = append(partitions, partition), append(offsets, offset)
		formats, bodies = append(formats, r.format), append(bodies, fresh)
		body = nil
		return nil
	})
	if err != nil || len(partitions) == 0 {
		return 0, err
	}
	_, err = tx.Exec(ctx, statement("records_rewrite"), partitions, offsets, formats, bodies)
	return int64(len(partitions)), err
}
