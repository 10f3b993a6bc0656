package pg

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

func (d *DB) ready(ctx context.Context, conn *pgx.Conn, prepare func(context.Context, *pgx.Conn) error) error {
	if err := d.recognise(ctx, conn); err != nil {
		return err
	}
	// Set, not asked for when connecting: a pooler refuses what it does not know.
	if _, err := conn.Exec(ctx, statement("pool_settings"), pgx.QueryExecModeExec); err != nil {
		return fmt.Errorf("set pool settings: %w", err)
	}
	if prepare == nil {
		return nil
	}
	return prepare(ctx, conn)
}

// prepareFlush gives a connection the flush statements and a planner that takes the index whatever the statistics
// say: every one of them probes a few keys, and a plan made while a table was small must not outlive that.
func prepareFlush(ctx context.Context, conn *pgx.Conn) error {
	if err := planLikeFlush(ctx, conn); err != nil {
		return err
	}
	if _, err := conn.Exec(ctx, statement("flush_limit"), pgx.QueryExecModeExec); err != nil {
		return fmt.Errorf("set flush timeout: %w", err)
	}
	prepared := make(map[statementName]*pgconn.StatementDescription, len(flushStatements))
	for _, name := range flushStatements {
		description, err := conn.PgConn().Prepare(ctx, string(name), statement(name), nil)
		if err != nil {
			return fmt.Errorf("prepare %s: %w", name, err)
		}
		prepared[name] = description
	}
	conn.PgConn().CustomData()[preparedKey] = prepared
	return nil
}

// planLikeFlush gives a connection the planner of flushes.
func planLikeFlush(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, statement("flush_planner")); err != nil {
		return fmt.Errorf("set planner: %w", err)
	}
	return nil
}

// preparedKey is where a connection keeps the descriptions of its flush statements.
const preparedKey = "prepared"
