// Package store keeps the Kafka node IDs, as one JSON array in waggle.setting.
package store

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Entry records one assignment.
type Entry struct {
	// Address is an advertised host and port.
	Address string `json:"address"`
	// ID is its node ID.
	ID int32 `json:"id"`
}

// Read returns all entries, oldest first.
func Read(ctx context.Context, db *pg.DB) ([]Entry, error) {
	entries, err := pg.ReadValue[[]Entry](ctx, db, sql("read_nodes"))
	if err != nil {
		return nil, fmt.Errorf("read Kafka node IDs: %w", err)
	}
	return entries, nil
}

// Update replaces the entries under their lock, and returns the new ones. change may run several times.
func Update(ctx context.Context, db *pg.DB, change func([]Entry) []Entry) ([]Entry, error) {
	var changed []Entry
	err := db.Write(ctx, func(tx pg.Tx) error {
		var current []Entry
		if err := tx.QueryRow(ctx, sql("lock_nodes")).Scan(&current); err != nil {
			return err
		}

		changed = change(current)
		text, err := json.Marshal(changed)
		if err != nil {
			return err
		}
		_, err = tx.Exec(ctx, sql("write_nodes"), string(text))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("assign Kafka node IDs: %w", err)
	}
	return changed, nil
}
