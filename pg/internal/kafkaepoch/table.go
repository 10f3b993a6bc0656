package kafkaepoch

import (
	"context"
	"embed"
	"encoding/json"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// once runs a statement without preparing it. A connection needs each of these about once.
const once = pgx.QueryExecModeExec

// row is an epoch.
type row struct {
	Epoch  int32
	Server Server
}

// querier is a connection or a transaction.
type querier interface {
	QueryRow(context.Context, string, ...any) pgx.Row
}

// locate completes an identity, and finds out whether the table can be used.
func locate(ctx context.Context, conn *pgx.Conn, identity Identity) (*visit, error) {
	reached := &visit{Server: Server{Identity: identity}}
	err := conn.QueryRow(ctx, sql("locate"), once).Scan(&reached.Postmaster, &reached.recorded)
	return reached, err
}

// readCurrent returns the highest epoch, or nil if there is none.
func readCurrent(ctx context.Context, from querier) (*row, error) {
	var current row
	err := from.QueryRow(ctx, sql("current"), once).Scan(&current.Epoch, &current.Server)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, nil
	}
	return &current, err
}

// add begins an epoch above all stored ones, and above the given one.
func add(ctx context.Context, tx pgx.Tx, server Server, above int32) (epoch int32, err error) {
	description, err := json.Marshal(server)
	if err != nil {
		return 0, err
	}

	err = tx.QueryRow(ctx, sql("add"), once, string(description), above).Scan(&epoch)
	return epoch, err
}

// refine stores a newer description of an epoch's server, if it is one.
func refine(ctx context.Context, tx pgx.Tx, current *row, server Server) error {
	if !server.refines(current.Server) {
		return nil
	}
	description, err := json.Marshal(server)
	if err != nil {
		return err
	}

	_, err = tx.Exec(ctx, sql("refine"), once, current.Epoch, string(description))
	return err
}
