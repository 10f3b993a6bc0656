package pg

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/pgconnect"
	"waggle/pg/internal/pgsettings"
)

// readyForJobs is how many connections stay open for flushes, and as many for bundles, so that two jobs can overlap.
const readyForJobs = 2

// defineSettings stands in for the locks that precede some statements. The planner may read what they set.
const defineSettings = "select set_config('waggle.locked', '0', true), set_config('waggle.direct', 'true', true)"

// pushStatements are those of flushStatements that a small push may use.
var pushStatements = []statementName{
	"flush_gate", "flush_lock", "flush_lock_wait", "flush_append_alone", "flush_append_one", "flush_append",
}

// KeepReady keeps connections open and their statements planned from now on, so that a push after a quiet time waits
// for neither. It does not wait. Call it once the schema is installed.
func (d *DB) KeepReady() {
	d.flushes.KeepReady(pgconnect.Readiness{Connections: 1, Warm: planner()})
	lookups := planner(statement("find_partitions"), statement("hydrate"))
	d.probes.KeepReady(pgconnect.Readiness{Connections: 1, Warm: lookups})
	d.keepsReady.Store(true)
}

// ExpectJobs extends KeepReady to statements for jobs: those that both flushes and bundles carry, and those that only
// bundles do. It does nothing before KeepReady, and nothing a second time.
func (d *DB) ExpectJobs(both, bundles []string) {
	if !d.keepsReady.Load() || d.expectsJobs.Swap(true) {
		return
	}

	both = slices.Concat([]string{statement("flush_gate"), "begin", "commit"}, both)
	d.flushes.KeepReady(pgconnect.Readiness{Connections: readyForJobs, Warm: planner(both...)})
	bundles = slices.Concat(both, bundles)
	d.bundles.KeepReady(pgconnect.Readiness{Connections: readyForJobs, Warm: planner(bundles...)})
}

// planner returns a function that prepares and plans the texts, and a flush connection's pushStatements. It stops at a
// failure, which the first request to need the statement reports. Behind a pooler, a connection has no backend to warm.
func planner(texts ...string) func(context.Context, *pgx.Conn) {
	return func(ctx context.Context, conn *pgx.Conn) {
		if pgsettings.BehindPooler(conn.PgConn()) {
			return
		}

		explains := []string{"set local lock_timeout = '100ms'", defineSettings} // they form one transaction
		explains = append(explains, explainPushes(ctx, conn.PgConn())...)
		for _, text := range texts {
			description, err := conn.Prepare(ctx, text, text)
			if err != nil {
				return
			}
			if len(description.ParamOIDs) > 0 {
				explains = append(explains, explainOf(description))
			}
		}
		_ = conn.PgConn().Exec(ctx, strings.Join(explains, ";")).Close()
	}
}

// explainPushes covers records with and without timestamps. It returns nil unless the connection is for flushes.
func explainPushes(ctx context.Context, conn *pgconn.PgConn) (explains []string) {
	if conn.CustomData()[preparedKey] == nil {
		return nil
	}

	for _, v := range []variant{{}, variantOf(&Flush{Appends: []Append{{MaxTimestamp: 1}}})} {
		prepared, err := v.prepared(ctx, conn)
		if err != nil {
			return nil
		}
		for _, name := range pushStatements {
			explains = append(explains, explainOf(prepared[name]))
		}
	}
	return explains
}

// explainOf returns a command that builds a statement's generic plan, which indexPlanner keeps, without running it.
func explainOf(prepared *pgconn.StatementDescription) string {
	nulls := slices.Repeat([]string{"null"}, len(prepared.ParamOIDs))
	return "explain execute " + prepared.Name + "(" + strings.Join(nulls, ",") + ")"
}
