package pgsettings

// Setting is a PostgreSQL parameter and its value. Parameters that the server version lacks are skipped.
// Name and Value become part of SQL text, so they must be constants without quotes or backslashes.
type Setting struct {
	Name, Value string
	// SessionOnly marks a setting that is useless within one transaction. It is skipped behind a pooler.
	SessionOnly bool
}

// baseline applies to every connection.
var baseline = []Setting{
	// A statement that follows a lock must see what the previous lock holder committed.
	{Name: "default_transaction_isolation", Value: "read committed", SessionOnly: true},
	{Name: "default_transaction_deferrable", Value: "off", SessionOnly: true},

	// An acknowledged write must be on disk. apply.sql replaces only "off": the other values choose a replication mode.
	{Name: "synchronous_commit", Value: "on"},

	// Callers set the timeouts they need.
	{Name: "transaction_timeout", Value: "0"},
	{Name: "statement_timeout", Value: "0"},
	{Name: "lock_timeout", Value: "0"},
	{Name: "idle_in_transaction_session_timeout", Value: "0"},
	{Name: "idle_session_timeout", Value: "0", SessionOnly: true},

	// Text formats that pgx and the schema checks parse.
	{Name: "DateStyle", Value: "ISO, MDY"},
	{Name: "IntervalStyle", Value: "postgres"},
	{Name: "TimeZone", Value: "UTC"},
	{Name: "bytea_output", Value: "hex"},
	{Name: "extra_float_digits", Value: "1"},
	{Name: "quote_all_identifiers", Value: "off"},

	// The meaning of SQL text. PostgreSQL searches pg_catalog first when the path does not list it.
	{Name: "search_path", Value: "public"},
	{Name: "standard_conforming_strings", Value: "on"},
	{Name: "array_nulls", Value: "on"},
	{Name: "transform_null_equals", Value: "off"},
	{Name: "row_security", Value: "on"},
	{Name: "gin_fuzzy_search_limit", Value: "0"},

	// Lock timeouts and deliberate rollbacks are routine errors, which must not end the session.
	{Name: "exit_on_error", Value: "off"},
	{Name: "client_min_messages", Value: "notice"},

	// Plan types that the statements rely on. Costs and memory limits describe the hardware and stay inherited.
	{Name: "plan_cache_mode", Value: "auto"},
	{Name: "enable_indexscan", Value: "on"},
	{Name: "enable_indexonlyscan", Value: "on"},
	{Name: "enable_tidscan", Value: "on"},
	{Name: "enable_seqscan", Value: "on"},
	{Name: "enable_bitmapscan", Value: "on"},
	{Name: "enable_nestloop", Value: "on"},
	{Name: "enable_hashjoin", Value: "on"},
	{Name: "enable_mergejoin", Value: "on"},
	{Name: "enable_material", Value: "on"},
	{Name: "enable_hashagg", Value: "on"},
	{Name: "enable_sort", Value: "on"},
	{Name: "enable_incremental_sort", Value: "on"},
	{Name: "from_collapse_limit", Value: "8"},
	{Name: "join_collapse_limit", Value: "8"},
	{Name: "jit", Value: "off"},
	{Name: "force_parallel_mode", Value: "off"}, // debug_parallel_query before PostgreSQL 16
	{Name: "debug_parallel_query", Value: "off"},
}
