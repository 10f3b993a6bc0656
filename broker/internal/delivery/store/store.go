// Package store holds the SQL of key and message delivery. All of it needs schema step 16.
package store

import (
	"context"
	"embed"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var statements = sqlfs.MustLoad(files)

// FindGroup returns pg.ErrNoGroup if there is no group with the ID.
func FindGroup(ctx context.Context, db *pg.DB, id int64) (queue int64, name string, err error) {
	type group struct {
		Queue int64
		Name  string
	}
	found, err := pg.Read(ctx, db, pgx.RowToStructByPos[group], statements.Text("find_group"), id)
	if err != nil {
		return 0, "", fmt.Errorf("find group: %w", err)
	}
	if len(found) == 0 {
		return 0, "", pg.ErrNoGroup
	}
	return found[0].Queue, found[0].Name, nil
}

// GroupsWithOpenMessages returns the names of such groups of a queue, by ID. It also runs before step 16.
func GroupsWithOpenMessages(ctx context.Context, db *pg.DB, queue int64) (map[int64]string, error) {
	type group struct {
		ID   int64
		Name string
	}
	found, err := pg.Read(ctx, db, pgx.RowToStructByPos[group], statements.Text("groups_with_open_messages"), queue)
	if err != nil {
		return nil, fmt.Errorf("find groups with open messages: %w", err)
	}

	names := make(map[int64]string, len(found))
	for _, g := range found {
		names[g.ID] = g.Name
	}
	return names, nil
}

// micros converts a nullable time to Unix microseconds.
func micros(at *time.Time) int64 {
	if at == nil {
		return 0
	}
	return at.UnixMicro()
}

// nullableTime reverses micros.
func nullableTime(micros int64) *time.Time {
	if micros == 0 {
		return nil
	}
	return new(time.UnixMicro(micros))
}
