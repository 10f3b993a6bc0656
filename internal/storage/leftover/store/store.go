// Package store finds the tables that a restore has not replaced.
//
// A plain `pg_restore --clean` drops only what its dump contains, and continues after errors. The rows of a table that
// stays name IDs and offsets of the lost log, which the restored one gives to other queues and messages. There are two
// kinds of such tables:
//
//   - A later migration has added it, so the dump lacks it. Brokers ignore it until that migration is applied again,
//     which empties it first ([FindNewer]).
//   - It could not be dropped, as when a view depends on it. Its rows are then mixed with those of the dump, and
//     brokers refuse the database ([FindUndropped]).
package store

import (
	"context"
	"embed"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/internal/storage/sqlfs"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// once runs a statement without preparing it.
const once = pgx.QueryExecModeExec

// addition is the tables of one migration whose rows are valid only together with the log.
type addition struct {
	step int
	// column is one that the migration adds to a table of the log, as "table.column". While it exists, the log has not
	// gone back to before the migration. It is empty if there is none, and the tables can then be emptied without loss.
	column string
	tables []string
}

// baseline is the log, and the tables of the first migration that refer to it.
var baseline = []string{
	"queue", "partition", "segment", "log_start", "consumer_group", "cursor", "lease", "dead_letter", "purge",
}

// additions begins after the first release, because no dump is older.
var additions = []addition{
	{migration.OpenMessages, "consumer_group.delivery", []string{"open_message", "open_message_change", "replay"}},
	{migration.Compaction, "", []string{
		"compaction_state", "compaction_index", "compaction_partition", "compaction_key", "compaction_removal",
		"compaction_empty",
	}},
	{migration.Kafka, "segment.producers", []string{"kafka_group", "kafka_member"}},
	{migration.SQS, "", []string{"sqs_digest"}},
	{migration.Archive, "", []string{"archive"}},
	{migration.JobControl, "consumer_group.cancels", []string{
		"cancelled_message", "cancelled_timer", "message_history",
	}},
	{migration.KafkaTransactions, "segment.max_timestamp", []string{
		"timestamp_block", "kafka_transaction", "kafka_transaction_partition", "kafka_transaction_offset",
	}},
	{migration.Teams, "", []string{"group_metric", "group_worker"}},
	{migration.Objects, "segment.object_id", []string{"object", "object_state", "object_beacon", "tier_partition"}},
	{migration.JobEndings, "consumer_group.flows", []string{
		"deferred_job", "dropped_range", "idle_run", "idle_period", "unique_job", "flow", "flow_job",
	}},
	{migration.TaskRouting, "", []string{"task", "task_rate"}},
	{migration.TaskActivity, "", []string{"task_worker", "task_metric"}},
	{migration.ReplayedJobs, "", []string{"replayed_job"}},
	{migration.Steps, "consumer_group.suspends", []string{"stepped_job", "job_step", "signal"}},
	{migration.ChildCancellations, "", []string{"child_cancellation"}},
	{migration.Workflows, "consumer_group.undoes", []string{"job_mailbox", "job_message"}},
	{migration.SharedLimits, "", []string{"limit_app", "limit_override", "limit_log"}},
}

// FindNewer returns the tables of a migration that is not applied, if they have had rows of another log.
func FindNewer(ctx context.Context, conn *pgx.Conn, step int) (tables []string, _ error) {
	i := slices.IndexFunc(additions, func(a addition) bool { return a.step == step })
	if i < 0 {
		return nil, nil
	}

	table, column, _ := strings.Cut(additions[i].column, ".")
	err := conn.QueryRow(ctx, sql("find_newer"), once, additions[i].tables, table, column).Scan(&tables)
	return tables, err
}

// FindUndropped returns the tables that are older than the restore which added their primary keys, and have had rows.
func FindUndropped(ctx context.Context, conn *pgx.Conn) (tables []string, _ error) {
	candidates := slices.Clone(baseline)
	for _, added := range additions {
		candidates = append(candidates, added.tables...)
	}

	err := conn.QueryRow(ctx, sql("find_undropped"), once, candidates).Scan(&tables)
	return tables, err
}

// InUse reports whether a broker has used the database since its last restore. It needs migration.KafkaEpoch.
func InUse(ctx context.Context, conn *pgx.Conn) (used bool, _ error) {
	err := conn.QueryRow(ctx, sql("in_use"), once).Scan(&used)
	return used, err
}

// FindOlderFlows returns the IDs of a few unfinished flows that were submitted before their migration was applied.
// Release 0.6.0 applied it without emptying the tables.
func FindOlderFlows(ctx context.Context, conn *pgx.Conn) (ids []string, _ error) {
	err := conn.QueryRow(ctx, sql("find_older_flows"), once, migration.JobEndings).Scan(&ids)
	return ids, err
}
