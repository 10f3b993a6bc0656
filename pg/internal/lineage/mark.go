package lineage

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Copy tells a restored dump from its original. A server shares it with its standbys and physical backups.
type Copy struct {
	// Database and Table are the OIDs of the database and of waggle.schema_step.
	Database int64 `json:"database"`
	Table    int64 `json:"table"`
	// Writer is the ID of the transaction that wrote the table's first row.
	Writer int64 `json:"writer"`
}

// Mark identifies a copy of the data on one run of a server. It is zero if the schema is not installed.
type Mark struct {
	Copy
	// Started is when the server started, in Unix microseconds. A stopped server's files may have been replaced.
	Started int64
}

// Installed reports whether the database had the schema.
func (m Mark) Installed() bool { return m != Mark{} }

// Read returns the mark of the data that a connection leads to. It waits for a restore that has locked the table.
func Read(ctx context.Context, conn *pgx.Conn) (Mark, error) {
	var mark Mark
	row := conn.QueryRow(ctx, sql("read"), pgx.QueryExecModeExec)
	err := row.Scan(&mark.Database, &mark.Table, &mark.Writer, &mark.Started)

	refused, fromServer := errors.AsType[*pgconn.PgError](err)
	if errors.Is(err, pgx.ErrNoRows) || fromServer && tableMissing(refused) {
		return Mark{}, nil
	}
	return mark, err
}

// Fence returns a statement without parameters that fails unless the mark is unchanged. Only a connection to a pooler
// can be led to another database, so the others skip that lookup.
func (m Mark) Fence(behindPooler bool) string {
	number := func(value int64) string { return strconv.FormatInt(value, 10) }
	values := strings.NewReplacer(
		":database", number(m.Database),
		":table", number(m.Table),
		":writer", number(m.Writer),
		":started", number(m.Started),
		":pooled", strconv.FormatBool(behindPooler),
	)
	return values.Replace(sql("fence"))
}

// Changed reports whether an error comes from a fence that found another mark, or none.
func Changed(err *pgconn.PgError) bool {
	const invalidText = "22P02"
	return err.Code == invalidText && strings.Contains(err.Message, "WG0407 mark ") || tableMissing(err)
}

func tableMissing(err *pgconn.PgError) bool {
	const undefinedTable = "42P01"
	return err.Code == undefinedTable && strings.Contains(err.Message, ".schema_step")
}

// CheckLoaded returns an error while a restore that runs without a transaction is still loading one of the tables.
// pg_restore and dump scripts add a table's primary key after its rows. Tables that do not exist are ignored.
func CheckLoaded(ctx context.Context, conn *pgx.Conn, tables []string) error {
	var loading *string
	if err := conn.QueryRow(ctx, sql("loading"), pgx.QueryExecModeExec, tables).Scan(&loading); err != nil {
		return err
	}
	if loading != nil {
		return fmt.Errorf("%w: the table %s has no primary key", ErrRestoring, *loading)
	}
	return nil
}

// ErrRestoring means that the schema was there before, and is now missing or incomplete.
var ErrRestoring = errors.New("the schema is missing or incomplete; if a restore is running, wait for it to finish")
