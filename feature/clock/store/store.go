// Package store holds the queries that detect a step of the database's clock, and those that repair deadlines after
// one.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Step is a step of the clock. Other releases and `waggle doctor` read it, so the JSON names are fixed.
type Step struct {
	// At is the clock's time when the step was noticed.
	At time.Time `json:"at"`
	// Size is negative for a step back. It is a lower bound if the step was inferred from stored times.
	Size time.Duration `json:"nanoseconds"`
	// Ahead is how far recent steps have together put the clock forward.
	Ahead time.Duration `json:"aheadNanoseconds"`
	// Corrects says that a step back undid a step forward.
	Corrects bool `json:"corrects"`
	// Repairing says that there may be deadlines from before a step back.
	Repairing bool `json:"repairing"`
}

// Sample is one reading of the clock.
type Sample struct {
	// Now is the clock's time.
	Now time.Time
	// Shown is its latest time after a step forward, and Seen that of a broker's heartbeat. Both are Now if there is
	// none.
	Shown, Seen time.Time
	// Step is the last recorded step, or zero.
	Step Step
}

// Read takes a sample.
func Read(ctx context.Context, db *pg.DB) (Sample, error) {
	samples, err := pg.Read(ctx, db, pgx.RowToStructByPos[Sample], sql("read"))
	if err != nil {
		return Sample{}, err
	}
	return samples[0], nil
}

// Record stores a step, and removes the evidence of it, so that it is found only once.
func Record(ctx context.Context, db *pg.DB, step Step) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		batch := &pgx.Batch{}
		batch.Queue(sql("record_heartbeats"))
		if step.Size > 0 {
			batch.Queue(sql("record_sightings"))
		}
		batch.Queue(sql("record"), step, step.At)
		return tx.SendBatch(ctx, batch).Close()
	})
}

// Finish notes that nothing is left to repair, unless another step has been recorded.
func Finish(ctx context.Context, db *pg.DB, step Step) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("finish"), step.At)
		return err
	})
}
