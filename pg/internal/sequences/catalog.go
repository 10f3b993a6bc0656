package sequences

// sequence is an identity column, and the other columns that hold its values.
type sequence struct {
	table, column string
	// baseline says that the first migration creates the table.
	baseline bool
	// unindexed says that no index begins with the identity column.
	unindexed bool
	holders   []holder
}

// holder is a column that holds IDs. There are no foreign keys, so an ID can stay there after its row is gone.
type holder struct {
	table, column string
	// statement finds the highest ID.
	statement string
	// indexed says that the statement reads only the ends of an index.
	indexed bool
}

func indexed(table, column string) holder {
	return holder{table: table, column: column, statement: "highest", indexed: true}
}

func scanned(table, column string) holder {
	return holder{table: table, column: column, statement: "highest"}
}

// staging is an indexed column that also holds the stages of Kafka transactions, which are random negative numbers.
func staging(table, column string) holder {
	return holder{table: table, column: column, statement: "highest_positive", indexed: true}
}

// allHolders begins with the identity column itself.
func (s sequence) allHolders() []holder {
	own := indexed(s.table, s.column)
	own.indexed = !s.unindexed
	return append([]holder{own}, s.holders...)
}

// catalog lists every sequence of the schema. TestCatalogCoversTheSchema keeps it complete.
var catalog = []sequence{
	{table: "queue", column: "id", baseline: true, holders: []holder{
		indexed("partition", "queue_id"),
		indexed("consumer_group", "queue_id"),
		indexed("dead_letter", "queue_id"),
		indexed("group_metric", "queue_id"),
		indexed("group_worker", "queue_id"),
		indexed("replayed_job", "queue_id"),
		indexed("stepped_job", "queue_id"),
		indexed("job_step", "queue_id"),
		indexed("job_mailbox", "queue_id"),
		indexed("job_message", "queue_id"),
		indexed("task", "queue_id"),
		indexed("task_worker", "queue_id"),
		indexed("task_metric", "queue_id"),
		indexed("idle_period", "queue_id"),
		indexed("replay", "queue_id"),
		indexed("queue_stat", "queue_id"),
		indexed("compaction_index", "queue_id"),
		indexed("sqs_digest", "queue_id"),
		indexed("object", "queue_id"),
		indexed("tier_partition", "queue_id"),
		scanned("partition_stat", "queue_id"),
		scanned("queue_metric", "queue_id"),
		scanned("kafka_transaction_offset", "queue_id"),
		{table: "timer", column: "timer_key", statement: "highest_in_timer_key"},
	}},
	{table: "partition", column: "id", baseline: true, holders: []holder{
		staging("purge", "partition_id"),
		staging("segment", "partition_id"),
		indexed("log_start", "partition_id"),
		indexed("cursor", "partition_id"),
		indexed("dead_letter", "partition_id"),
		indexed("replay", "partition_id"),
		indexed("trace", "partition_id"),
		indexed("stream_state", "partition_id"),
		indexed("partition_stat", "partition_id"),
		indexed("archive", "partition_id"),
		indexed("timestamp_block", "partition_id"),
		indexed("tier_partition", "partition_id"),
		indexed("dropped_range", "partition_id"),
		indexed("replayed_job", "partition_id"),
		indexed("replayed_job", "copy_partition_id"),
		indexed("stepped_job", "partition_id"),
		scanned("deferred_job", "partition_id"),
		scanned("flow_job", "partition_id"),
		scanned("trace_name", "partition_id"),
		scanned("touched", "partition_id"),
		scanned("open_message", "partition_id"),
		scanned("cancelled_message", "partition_id"),
		scanned("message_history", "partition_id"),
		scanned("compaction_partition", "partition_id"),
		scanned("compaction_key", "partition_id"),
		scanned("compaction_removal", "partition_id"),
		scanned("compaction_empty", "partition_id"),
		scanned("kafka_transaction_partition", "partition_id"),
	}},
	{table: "consumer_group", column: "id", baseline: true, holders: []holder{
		indexed("open_message", "group_id"),
		indexed("open_message_change", "group_id"),
		indexed("cancelled_message", "group_id"),
		indexed("message_history", "group_id"),
		indexed("task_rate", "group_id"),
		scanned("cursor", "group_id"),
		scanned("dropped_range", "group_id"),
		scanned("flow_job", "group_id"),
	}},
	{table: "cursor", column: "id", baseline: true, holders: []holder{
		{table: "lease", column: "cursor_ids", statement: "highest_in_array"},
	}},
	{table: "dead_letter", column: "id", baseline: true},
	{table: "touched", column: "id"},
	{table: "object", column: "id"},
	{table: "outbox", column: "sequence"},
	{table: "replay", column: "id"},
	{table: "compaction_index", column: "id", holders: []holder{
		indexed("compaction_partition", "index_id"),
		indexed("compaction_key", "index_id"),
		indexed("compaction_removal", "index_id"),
		indexed("compaction_empty", "index_id"),
	}},
	{table: "limit_app", column: "id", holders: []holder{
		indexed("limit_override", "app_id"),
		indexed("limit_log", "app_id"),
	}},
	{table: "limit_log", column: "version", unindexed: true},
}
