package audittrail

import (
	"context"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/feature/audittrail/store"
	"waggle/internal/domain/audit"
	"waggle/internal/storage/pgconnect"
)

// directTimeout bounds connecting and storing one entry.
const directTimeout = 10 * time.Second

// Direct returns the context for a command that changes the database without a broker. The subject is the database
// role, and the address is this machine's name.
func Direct(ctx context.Context, databaseURL string, logger *zap.Logger) context.Context {
	config, err := pgconnect.Parse(databaseURL)
	if err != nil {
		return ctx // the command cannot connect either, and reports that
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec // a pooler may not keep prepared statements

	trail := &recorder{logger: logger}
	trail.save = func(entry store.Entry) {
		if err := insertDirectly(config, entry); err != nil {
			trail.logLost(entry, err)
		}
	}

	host, _ := os.Hostname() // the entry then has no address
	return audit.WithActor(ctx, trail, audit.Actor{Subject: config.User, Address: host, Via: audit.Database})
}

// insertDirectly connects anew, because an interrupt closes the command's own connection.
func insertDirectly(config *pgx.ConnConfig, entry store.Entry) error {
	ctx, cancel := context.WithTimeout(context.Background(), directTimeout)
	defer cancel()

	conn, err := pgconnect.Connect(ctx, config.Copy())
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error { return store.Insert(ctx, tx, entry) })
}
