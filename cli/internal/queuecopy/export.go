package queuecopy

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
)

var errNoIDs = errors.New("a broker does not report message IDs; upgrade all brokers of both sides, and copy again")

// eachPage reads a part of the source's unfinished work.
func (q *Queue) eachPage(ctx context.Context, part copyinfo.Part, do func(*copyinfo.Page) error) error {
	return exportAll(ctx, q.From, q.Name, part, do)
}

func exportAll(
	ctx context.Context, side *client.Client, queue string, part copyinfo.Part, do func(*copyinfo.Page) error,
) error {
	for after := ""; ; {
		page, err := side.Copier().Export(ctx, queue, part, after)
		if err != nil {
			return fmt.Errorf("list %s: %w", part, err)
		}
		if err := do(page); err != nil || page.NextAfter == "" {
			return err
		}
		after = page.NextAfter
	}
}

// store sends work to the target that has no items or timers.
func (q *Queue) store(ctx context.Context, work *copyinfo.Import) error {
	if !work.HasJobState() {
		return nil
	}
	work.Queue = q.Name
	_, err := q.To.Copier().Import(ctx, work, nil)
	return err
}

// logReader reads partitions: a client without message IDs, and its Copier with them.
type logReader interface {
	Fetch(ctx context.Context, queue, partition string, offset int64) (client.Fetched, error)
	FetchFrom(ctx context.Context, queue, partition string, from client.Position) (client.Fetched, error)
}

func logOf(side *client.Client, withIDs bool) logReader {
	if withIDs {
		return side.Copier()
	}
	return side
}

// fingerprint identifies a piece of work in one state.
type fingerprint [16]byte

func fingerprintOf(fields ...any) fingerprint {
	sum := sha256.New()
	for _, field := range fields {
		_, _ = fmt.Fprintf(sum, "%q", fmt.Sprint(field))
	}
	return fingerprint(sum.Sum(nil))
}

// fingerprints returns those of a page's steps, messages, signals and unique values.
func fingerprints(page *copyinfo.Page) (all []fingerprint) {
	for _, job := range page.Steps {
		for i := range job.Steps {
			step := &job.Steps[i]
			all = append(all, fingerprintOf(job.Key, step.Name, step.Kind, step.State, step.StartedAt, job.IsUndoing))
		}
	}
	for _, mailbox := range page.Mailboxes {
		for _, message := range mailbox.Messages {
			all = append(all, fingerprintOf(mailbox.Key, message.ID))
		}
	}
	for _, signal := range page.Signals {
		all = append(all, fingerprintOf(signal.Name, signal.StoredAt))
	}
	for _, value := range page.Unique {
		all = append(all, fingerprintOf(value.Digest, value.Request))
	}
	return all
}
