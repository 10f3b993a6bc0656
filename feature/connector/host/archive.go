package host

import (
	"cmp"
	"context"
	"errors"

	"waggle/broker"
	"waggle/feature/connector/archive"
	"waggle/feature/connector/archive/store"
	"waggle/pg"
)

// runArchive serves an s3 destination, which reads by offset and has no workers.
func (d *destination) runArchive(ctx context.Context) error {
	open := d.file.Drivers[d.config.Type].OpenBucket
	if open == nil {
		return errors.New("this program has no s3 driver; run the destination with `waggle serve`")
	}

	bucket, err := open(d.config)
	if err != nil {
		return err
	}
	defer bucket.Close()

	retrying := d.newFailure()
	archiver := archive.New(archive.Config{
		Env:         d.host.env,
		Destination: d.config,
		Group:       broker.DestinationGroup + d.name,
		Filter:      d.filter,
		Bucket:      bucket,
		Concurrency: cmp.Or(d.config.Concurrency, defaultConcurrency),
		MaxBytes:    int64(memoryShare(d.file)),
		AwaitFilter: d.awaitFilter,
		Archived:    func(messages int) { d.report(messages, nil) },
		Problem: func(err error) {
			if err == nil {
				retrying.clear()
			} else {
				retrying.set(err)
			}
		},
	})
	defer retrying.clear()

	// The archiver outlives a failure of the database, because it knows whether its queue has been replaced.
	d.newFailure().restarting(archiver.Run)(ctx)
	return ctx.Err()
}

// CleanArchives is a leader job. It removes a batch of the archive rows of deleted partitions.
func (h *Host) CleanArchives(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Clean(ctx, fenced)
}
