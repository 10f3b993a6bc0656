package plantest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// statistics is what the planner knows about the tables.
type statistics struct {
	name string
	// prepare takes a table from the previous state to this one.
	prepare func(t *testing.T, conn *pgx.Conn, table string)
}

const (
	neverAnalyzed = "never analyzed"
	// drained is vacuumedEmpty for all but the lastingTables.
	drained       = "drained"
	vacuumedEmpty = "vacuumed empty"
	full          = "full"
	// bloated is a few live rows in many pages, as under a held snapshot.
	bloated = "bloated"
)

// lastingTables hold queues, partitions and the like, which stay when their messages are gone. They can be large and
// look empty only until the statistics pass analyzes them. Any other table can look empty for as long as a snapshot is
// held, however many deleted rows it has.
var lastingTables = []string{
	"api_key", "compaction_index", "consumer_group", "cursor", "log_start", "partition", "partition_stat", "queue",
	"queue_stat", "stream_query", "tier_partition",
}

// allStatistics are in the order in which the database goes through them.
var allStatistics = []statistics{
	{neverAnalyzed, func(t *testing.T, conn *pgx.Conn, table string) {
		exec(t, conn, "alter table "+table+" set (autovacuum_enabled = off); truncate "+table)
	}},
	{drained, func(t *testing.T, conn *pgx.Conn, table string) {
		if !slices.Contains(lastingTables, table) {
			exec(t, conn, "vacuum analyze "+table)
		}
	}},
	{vacuumedEmpty, func(t *testing.T, conn *pgx.Conn, table string) {
		exec(t, conn, "vacuum analyze "+table)
	}},
	{full, fill},
	{bloated, bloat},
}

// A full table holds sampleRows, and its statistics claim fullRows.
const (
	sampleRows = 1000
	fullRows   = 1_000_000
)

// sampleValues has an expression for each column type. Half of the numbers n are negative.
var sampleValues = map[string]string{
	"array":          "'{}'",
	"bool":           "n % 2 = 0",
	"bytea":          "int4send(n)",
	"float8":         "n",
	"int2":           "n",
	"int4":           "n",
	"int4multirange": "'{}'",
	"int8":           "n",
	"interval":       "n * interval '1 second'",
	"json":           "'{}'",
	"jsonb":          "'{}'",
	"text":           "md5(n::text)",
	"timestamptz":    "now() + n * interval '1 hour'",
	"uuid":           "md5(n::text)::uuid",
}

type column struct {
	Name, Type string
	Distinct   float64
}

// listColumns also returns the share of distinct values: unless a column is unique, 20 rows have the same value.
const listColumns = `
	select quote_ident(a.attname), case when t.typcategory = 'A' then 'array' else t.typname end,
		case when exists (select from pg_index i where i.indrelid = a.attrelid and i.indisunique
			and i.indnkeyatts = 1 and i.indkey[0] = a.attnum) then 1 else 0.05 end::float8
	from pg_attribute a join pg_type t on t.oid = a.atttypid
	where a.attrelid = $1::text::regclass and a.attnum > 0 and a.attgenerated = ''`

// scaleRows multiplies the row counts of a table and its indexes.
const scaleRows = `
	update pg_class set reltuples = reltuples * $2
	where oid = $1::text::regclass or oid in (select indexrelid from pg_index where indrelid = $1::text::regclass)`

// fill gives any table the statistics of a large one. ANALYZE reads all its rows, so the result is repeatable.
func fill(t *testing.T, conn *pgx.Conn, table string) {
	var names, values, options []string
	for _, c := range query(t, conn, pgx.RowToStructByPos[column], listColumns, table) {
		require.Contains(t, sampleValues, c.Type, "add the type of %s.%s to sampleValues", table, c.Name)
		names = append(names, c.Name)
		values = append(values, sampleValues[c.Type])
		options = append(options, fmt.Sprintf("alter %s set (n_distinct = %g)", c.Name, -c.Distinct))
	}

	exec(t, conn, "alter table "+table+" set (fillfactor = 10)") // for many pages
	const insert = "insert into %s (%s) overriding system value select %s from generate_series(1 - %d, %[4]d) n"
	exec(t, conn, fmt.Sprintf(insert, table, strings.Join(names, ", "), strings.Join(values, ", "), sampleRows/2))
	exec(t, conn, "alter table "+table+" "+strings.Join(options, ", "))
	exec(t, conn, "analyze "+table)
	exec(t, conn, scaleRows, table, fullRows/sampleRows)
}

// bloat leaves three rows of a full table.
func bloat(t *testing.T, conn *pgx.Conn, table string) {
	var options []string
	for _, c := range query(t, conn, pgx.RowToStructByPos[column], listColumns, table) {
		options = append(options, "alter "+c.Name+" reset (n_distinct)")
	}
	exec(t, conn, "alter table "+table+" "+strings.Join(options, ", "))
	exec(t, conn, fmt.Sprintf("delete from %s where ctid <> all (array(select ctid from %[1]s limit 3))", table))
	exec(t, conn, "analyze "+table)
}
