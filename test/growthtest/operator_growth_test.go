package growthtest_test

// growth is a statement whose answer depends on a growing number of rows, so that its cost cannot stay flat.
type growth struct {
	statement string
	// maxPages limits one call on the large site.
	maxPages int
	reason   string
}

// Exact totals. The large site has 100,000 each of dead letters, keys, timers and traces.
var (
	letterTotal        = growth{"count_dead_letters", 150, "it shows the exact number of dead letters"}
	lettersByQueue     = growth{"dead_letters_by_queue", 150, "it shows the exact number of dead letters"}
	lettersByPartition = growth{"count_messages", 400, "it shows the exact number of dead letters"}
	lettersLeft        = growth{"replay_count", 1500, "it shows the exact number of remaining dead letters"}
	keyTotals          = growth{"namespaces", 1500, "it shows the exact number of unexpired keys"}
	timerTotal         = growth{"count", 1500, "it shows the exact number of timers"}
	traceTotal         = growth{"count_traces", 200, "it shows the exact number of traces"}
	traceTotals        = growth{"trace_names", 20_000, "it shows the exact numbers of traces and messages"}
)

// Searches. An index would need an entry for every message. The partition has 10,000 segments.
var (
	logSearch     = growth{"find_ids", 5000, "it searches a partition for a transaction ID"}
	historySearch = growth{"find_in_history", 3000, "it searches a partition for a transaction ID"}
	letterSearch  = growth{"find_letter_by_transaction", 3000, "it searches a partition's last 10,000 dead letters"}
)

// Lists of the tenant's 500 queues.
var (
	exportedQueues = growth{"queues_after", 150, "its patterns are matched against all queues"}
	exportedGroups = growth{"groups_after", 1000, "its patterns are matched against all queues"}
)

// Reports on the whole installation: 5,000 queues with 50,000 partitions.
var (
	allQueues    = growth{"list_queues", 100, "it covers every queue"}
	allCounters  = growth{"statistics_queues", 6000, "it covers every queue"}
	allSizes     = growth{"size_list", 16_000, "it ranks every queue"}
	allFormats   = growth{"migrate_queues", 6000, "it checks the record format of every queue"}
	allTopics    = growth{"examine_topics", 500, "it covers every queue"}
	allReplays   = growth{"pending_replays", 20_000, "it covers every queue"}
	allSeries    = growth{"queue_metric_read", 30_000, "it sums an hour of every queue"}
	allRecent    = growth{"examine_queues", 25_000, "it reads 20 minutes of every queue"}
	allMinutes   = growth{"queue_minutes", 25_000, "it shows a minute and the dead letters of every queue"}
	allLetters   = growth{"sum_dead_letters", 50_000, "it counts and samples the dead letters of every queue"}
	allGrowth    = growth{"size_growth", 25_000, "it sums a day of every queue"}
	allLag       = growth{"measure_lag", 250_000, "it covers every partition"}
	allOpen      = growth{"examine_open", 5000, "it covers every partition"}
	allLeases    = growth{"count_leases", 15_000, "it covers every partition"}
	allRecounted = growth{"statistics_walk", 5000, "it verifies the counters of every partition"}
)
