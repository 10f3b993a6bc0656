// Package store reads the epochs that package pg/internal/kafkaepoch writes.
package store

import (
	"context"
	"embed"
	"errors"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

const (
	// maxEpochs bounds the failovers and crashes that a consumer's position can be checked against.
	maxEpochs = 1024

	insufficientPrivilege = "42501"
)

// Epoch is one history of the database.
type Epoch struct {
	// Number is what clients see. It is positive.
	Number int32
	// Start is the server's time before the epoch's first append.
	Start time.Time
}

// Epochs returns the newest epochs, in order of both number and start. A role that may not read them has none.
func Epochs(ctx context.Context, db *pg.DB) ([]Epoch, error) {
	epochs, err := pg.Read(ctx, db, pgx.RowToStructByPos[Epoch], sql("epochs"), maxEpochs)
	if refusal, refused := errors.AsType[*pgconn.PgError](err); refused && refusal.Code == insufficientPrivilege {
		return nil, nil
	}
	return epochs, err
}
