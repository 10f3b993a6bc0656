package store

import (
	"context"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/pg"
)

const (
	markPrefix = "\x1fmarks\x1f"

	// ownerLifetime is that of Declared and Guarded. Each worker that joins renews them.
	ownerLifetime = 365 * 24 * time.Hour
	// replacedLifetime covers a rolling deploy.
	replacedLifetime = time.Hour
)

// Mark says something about a filter in one group. It is stored in the column host.
type Mark string

// A group has at most one filter each that is Declared and Guarded.
const (
	// Declared is a filter that a worker of any release has as its own.
	Declared Mark = "declared"
	// Guarded is the filter of a worker that has joined.
	Guarded Mark = "guarded"
	// Replaced is a filter that the group has had recently.
	Replaced Mark = "replaced"
)

// SetMarks gives a filter the marks.
func SetMarks(ctx context.Context, db *pg.DB, queue int64, group string, f client.GroupFilter, marks ...Mark) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		for _, mark := range marks {
			lifetime := ownerLifetime
			if mark == Replaced {
				lifetime = replacedLifetime
			}
			_, err := tx.Exec(ctx, sql("mark"),
				queue, markPrefix+group, string(mark), topicLines(f), f.Filter, lifetime.Seconds())
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// WasReplaced reports whether a filter has the mark Replaced.
func WasReplaced(ctx context.Context, db *pg.DB, g *Group, group string, f client.GroupFilter) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("was_replaced"),
		g.Queue, markPrefix+group, topicLines(f), f.Filter, g.CreatedAt)
}

// Disown removes a group's marks Declared and Guarded. The filter that was guarded becomes Replaced.
func Disown(ctx context.Context, db *pg.DB, queue int64, group string) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("disown"), queue, markPrefix+group, replacedLifetime.Seconds())
		return err
	})
}

// ExpireMarks deletes a batch of the marks whose group is gone.
func ExpireMarks(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 5000
	rows, err = fenced.Exec(ctx, sql("expire_marks"), markPrefix, batch)
	return rows, rows >= batch, err
}

// topicLines does not depend on the order or repetitions of the topics.
func topicLines(f client.GroupFilter) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(f.Topics))), "\n")
}
