package plantest

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// smallTables may be scanned, and says what limits their size. Every other table counts as growing.
var smallTables = map[string]string{
	"api_key_version":  "one row",
	"compaction_state": "one row",
	"gate":             "one row",
	"installation":     "one row",
	"leader":           "one row",
	"leader_seen":      "one row",
	"object_state":     "one row",
	"statistics_pass":  "one row",
	"broker":           "a row per broker of the last ten minutes",
	"job":              "a row per kind of leader job",
	"kafka_epoch":      "a row per failover, restore or crash",
	"object_beacon":    "a row per recent beacon",
	"schema_step":      "a row per migration",
}

type index struct {
	Name, Table string
	// Columns are the key columns or expressions, as EXPLAIN prints them.
	Columns         []string
	Unique, Partial bool
}

// catalog holds the indexes of each growing table.
type catalog map[string][]index

const (
	listTables = `select tablename from pg_tables where schemaname in ('waggle', 'public') order by 1`

	listIndexes = `
		select c.relname, t.relname,
			array(select pg_get_indexdef(c.oid, n, false) from generate_series(1, i.indnkeyatts) n),
			i.indisunique, i.indpred is not null
		from pg_index i join pg_class c on c.oid = i.indexrelid join pg_class t on t.oid = i.indrelid
		where t.oid = $1::text::regclass order by 1`
)

func readCatalog(t *testing.T, conn *pgx.Conn) catalog {
	t.Helper()
	tables := catalog{}
	for _, name := range query(t, conn, pgx.RowTo[string], listTables) {
		tables[name] = query(t, conn, pgx.RowToStructByPos[index], listIndexes, name)
	}

	for name := range smallTables {
		require.Contains(t, tables, name, "smallTables names a table that does not exist")
		delete(tables, name)
	}
	return tables
}

func query[T any](t *testing.T, conn *pgx.Conn, scan pgx.RowToFunc[T], sql string, args ...any) []T {
	t.Helper()
	rows, err := conn.Query(t.Context(), sql, args...)
	require.NoError(t, err, sql)
	found, err := pgx.CollectRows(rows, scan)
	require.NoError(t, err, sql)
	return found
}

func exec(t *testing.T, conn *pgx.Conn, sql string, args ...any) {
	t.Helper()
	_, err := conn.Exec(t.Context(), sql, args...)
	require.NoError(t, err, sql)
}
