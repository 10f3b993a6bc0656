package store

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// maxPolledRows bounds the row IDs of one group that a poll passes. Most of those rows have been deleted.
const maxPolledRows = 4096

// Polled is a group that has changed.
type Polled struct {
	// Index is its place in the request.
	Index int
	// DueIn is the time in microseconds until a new row can be delivered. It is nil if there are no new rows.
	DueIn *int64
}

// Poll returns the groups that have changed since their cached states. With a negative LastID, any change is due now.
func Poll(ctx context.Context, db *pg.DB, groups []int64, cached []Since, replaysFrom []time.Time) ([]Polled, error) {
	versions := make([]int64, len(cached))
	lastIDs := make([]int64, len(cached))
	for i, since := range cached {
		versions[i] = since.Version
		lastIDs[i] = since.LastID
	}

	query := statements.Text("poll_groups")
	scan := pgx.RowToStructByPos[Polled]
	polled, err := pg.ReadIndexed(ctx, db, scan, query, groups, versions, lastIDs, maxPolledRows, replaysFrom)
	if err != nil {
		return nil, fmt.Errorf("poll open messages: %w", err)
	}
	return polled, nil
}

// HaveRead reports for each group whether it has read the message at the place with the same index.
func HaveRead(ctx context.Context, db *pg.DB, groups []int64, places []Place) ([]bool, error) {
	partitions, offsets := placeColumns(places)
	read, err := pg.ReadIndexed(ctx, db, pgx.RowTo[bool], statements.Text("poll_cursors"), groups, partitions, offsets)
	if err != nil {
		return nil, fmt.Errorf("poll cursors: %w", err)
	}
	return read, nil
}
