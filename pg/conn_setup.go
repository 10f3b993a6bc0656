package pg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	leftovers "waggle/internal/storage/leftover/store"
	"waggle/pg/internal/pgsettings"
	"waggle/pg/internal/sequences"
	"waggle/pg/schema"
)

// poolTimeouts limit how long a stalled or unreachable broker keeps its locks. Behind a pooler, the TCP settings would apply to the
// pooler's socket.
var poolTimeouts = []pgsettings.Setting{
	{Name: "idle_in_transaction_session_timeout", Value: "15s"},
	{Name: "tcp_keepalives_idle", Value: "5", SessionOnly: true},
	{Name: "tcp_keepalives_interval", Value: "2", SessionOnly: true},
	{Name: "tcp_keepalives_count", Value: "3", SessionOnly: true},
	{Name: "tcp_user_timeout", Value: "15000", SessionOnly: true},
}

// flushTimeouts bound a whole flush at twice flushTimeout, because a backend waiting in a pipeline does not count as idle.
// Before PostgreSQL 17, only a peer ends such a transaction.
var flushTimeouts = []pgsettings.Setting{{Name: "transaction_timeout", Value: "30s"}}

// generalPlanner makes the general pool use indexes for small tables too, because a connection keeps its plans while
// the tables grow. Without a cost for pages, a plan costs what it reads in rows. cpu_operator_cost must stay above
// zero here: PostgreSQL derives the cost of planning from it, and would plan every execution again.
var generalPlanner = []pgsettings.Setting{
	{Name: "enable_seqscan", Value: "off"},
	{Name: "enable_mergejoin", Value: "off"},
	{Name: "random_page_cost", Value: "0"},
	{Name: "seq_page_cost", Value: "0"},
	{Name: "cpu_operator_cost", Value: "0.0025"},
	{Name: "cpu_index_tuple_cost", Value: "0.005"},
	{Name: "cpu_tuple_cost", Value: "0.01"},
}

// indexPlanner makes rows and index entries the only cost, so a plan probes the index for each key even if the table
// was small at planning time. If entries were free, reading a whole index to find one row would cost no more than a
// probe. For an empty table all plans cost the same, so the statement must leave no choice: see
// docs/internals/tables.md.
var indexPlanner = []pgsettings.Setting{
	{Name: "plan_cache_mode", Value: "force_generic_plan"},
	{Name: "enable_seqscan", Value: "off"},
	{Name: "enable_bitmapscan", Value: "off"},
	{Name: "enable_material", Value: "off"},
	{Name: "enable_hashjoin", Value: "off"},
	{Name: "enable_mergejoin", Value: "off"},
	{Name: "random_page_cost", Value: "0"},
	{Name: "cpu_operator_cost", Value: "0"},
	{Name: "cpu_index_tuple_cost", Value: "0.005"},
	{Name: "seq_page_cost", Value: "0"},
	{Name: "cpu_tuple_cost", Value: "0.01"},
	{Name: "max_parallel_workers_per_gather", Value: "0"},
}

func (d *DB) ready(ctx context.Context, conn *pgx.Conn, prepare func(context.Context, *pgx.Conn) error) error {
	if err := d.recognise(ctx, conn); err != nil {
		return err
	}
	if err := pgsettings.Add(ctx, conn.PgConn(), poolTimeouts); err != nil {
		return fmt.Errorf("set pool settings: %w", err)
	}
	if err := d.prepareWrites(ctx, conn); err != nil {
		return err
	}
	return prepare(ctx, conn)
}

// prepareWrites repairs what a restore or a failover may have left behind.
func (d *DB) prepareWrites(ctx context.Context, conn *pgx.Conn) error {
	if d.config.Passive {
		return nil
	}
	if err := d.checkRestore(ctx, conn); err != nil {
		return err
	}
	if err := d.checkSequences(ctx, conn); err != nil {
		return err
	}
	return d.enterEpoch(ctx, conn)
}

// RepeatSkippedChecks replaces the connections if they were opened on a schema that lacked the tables for their checks.
// A starting broker calls it once the schema is migrated, by whichever process, and before ConfirmServer.
func (d *DB) RepeatSkippedChecks() {
	if !d.epochs.Entered(d.newestServer().epochIdentity()) {
		d.resetPools()
	}
}

// checkRestore refuses a database in which a restore has replaced only some tables of the log. One that brokers have
// used since then passes, because refusing it would undo nothing.
func (d *DB) checkRestore(ctx context.Context, conn *pgx.Conn) error {
	reached := serverOf(conn)
	if !reached.mark.Installed() || d.epochs.Entered(reached.epochIdentity()) {
		return nil
	}

	tables, err := leftovers.FindUndropped(ctx, conn)
	if err == nil && len(tables) == 0 {
		return nil
	}
	used := false
	if err == nil {
		used, err = leftovers.InUse(ctx, conn)
	}
	if used || mayNotWrite(err) {
		return nil
	}

	if err == nil {
		err = &schema.UnfitError{
			Reason: "a restore has failed to replace the tables " + strings.Join(tables, ", ") +
				", whose rows belong to another log",
			Remedy: "drop the views that depend on them, and restore again as docs/operate/backup.md describes",
		}
	}
	return fmt.Errorf("%w: %w", errUnprepared, err)
}

// checkSequences keeps a connection from drawing IDs that are in use. Like enterEpoch, it passes one that may not
// write.
func (d *DB) checkSequences(ctx context.Context, conn *pgx.Conn) error {
	err := d.sequences.Check(ctx, conn, int64(serverOf(conn).history))
	if err == nil || mayNotWrite(err) {
		return nil
	}
	if behind, ok := errors.AsType[*sequences.BehindError](err); ok {
		err = &schema.UnfitError{Reason: behind.Reason(), Remedy: behind.Remedy()}
	}
	return fmt.Errorf("%w: %w", errUnprepared, err)
}

// prepareFlush gives a connection the flush statements and a planner that takes the index whatever the statistics
// say: every one of them probes a few keys, and a plan made while a table was small must not outlive that.
func prepareFlush(ctx context.Context, conn *pgx.Conn) error {
	if err := planLikeFlush(ctx, conn); err != nil {
		return err
	}
	if err := pgsettings.Add(ctx, conn.PgConn(), flushTimeouts); err != nil {
		return fmt.Errorf("set flush timeout: %w", err)
	}

	texts := map[statementName]string{}
	for _, name := range flushStatements {
		texts[name] = statement(name)
	}
	prepared, err := prepareAll(ctx, conn.PgConn(), texts, "")
	conn.PgConn().CustomData()[preparedKey] = prepared
	return err
}

// prepareAll prepares statements in one round trip, each under its name and the suffix. After an error, the connection
// must be discarded, because some of the names may be taken.
func prepareAll(
	ctx context.Context, conn *pgconn.PgConn, texts map[statementName]string, suffix string,
) (preparedSet, error) {
	names := slices.Sorted(maps.Keys(texts))
	if gate := slices.Index(names, "flush_gate"); gate > 0 {
		names[0], names[gate] = names[gate], names[0] // preparing locks tables, and the gate comes first
	}

	pipeline := conn.StartPipeline(ctx)
	for _, name := range names {
		pipeline.SendPrepare(string(name)+suffix, texts[name], nil)
	}
	if err := pipeline.Sync(); err != nil {
		return nil, errors.Join(err, pipeline.Close())
	}

	prepared := make(preparedSet, len(names))
	for _, name := range names {
		result, err := pipeline.GetResults()
		description, described := result.(*pgconn.StatementDescription)
		if err == nil && !described {
			err = errShort
		}
		if err != nil {
			_ = pipeline.Close() // the first error is the cause
			return nil, fmt.Errorf("prepare %s: %w", name, err)
		}
		description.Name, description.SQL = string(name)+suffix, texts[name]
		prepared[name] = description
	}
	return prepared, pipeline.Close()
}

// planLikeFlush gives a connection the planner of flushes.
func planLikeFlush(ctx context.Context, conn *pgx.Conn) error {
	if err := pgsettings.Add(ctx, conn.PgConn(), indexPlanner); err != nil {
		return fmt.Errorf("set planner: %w", err)
	}
	return nil
}

// planGenerally gives a connection the planner of the general pool.
func planGenerally(ctx context.Context, conn *pgx.Conn) error {
	if err := pgsettings.Add(ctx, conn.PgConn(), generalPlanner); err != nil {
		return fmt.Errorf("set planner: %w", err)
	}
	return nil
}

// preparedSet holds the descriptions of a connection's prepared statements.
type preparedSet = map[statementName]*pgconn.StatementDescription

// preparedKey is where a connection keeps the descriptions of its flush statements.
const preparedKey = "prepared"
