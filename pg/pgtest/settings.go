package pgtest

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"github.com/stretchr/testify/require"
)

// oddSettings differ from a stock installation.
var oddSettings = map[string]string{
	"default_transaction_isolation": "serializable", "default_transaction_deferrable": "on",
	"DateStyle": "SQL, DMY", "IntervalStyle": "sql_standard", "TimeZone": "Asia/Kathmandu",
	"client_encoding": "LATIN1", "bytea_output": "escape", "extra_float_digits": "-15", "quote_all_identifiers": "on",
	"search_path": "nowhere", "standard_conforming_strings": "off", "backslash_quote": "off",
	"array_nulls": "off", "transform_null_equals": "on", "row_security": "off", "gin_fuzzy_search_limit": "1",
	"exit_on_error": "on", "client_min_messages": "debug1", "synchronous_commit": "local", "session_replication_role": "replica",
	"statement_timeout": "3s", "lock_timeout": "1ms", "transaction_timeout": "5s",
	"idle_in_transaction_session_timeout": "1ms", "idle_session_timeout": "10min",
	"plan_cache_mode": "force_custom_plan", "enable_indexscan": "off", "enable_indexonlyscan": "off", "enable_tidscan": "off",
	"enable_nestloop": "off", "enable_sort": "off", "enable_hashagg": "off", "join_collapse_limit": "1", "from_collapse_limit": "1",
	"random_page_cost": "40", "cpu_tuple_cost": "0.5", "work_mem": "64kB", "force_parallel_mode": "on", "debug_parallel_query": "on",
}

// SetOddSettings gives new sessions of Role in this database many non-default settings. Those that the server lacks are skipped.
func (d *Database) SetOddSettings(t testing.TB) {
	t.Helper()
	admin := connect(t, d.SuperURL)
	defer admin.Close(context.Background())

	settings := maps.Clone(oddSettings)
	var installed bool
	require.NoError(t, admin.QueryRow(t.Context(), "select to_regclass('waggle.queue') is not null").Scan(&installed))
	if !installed {
		settings["client_encoding"] = "SQL_ASCII" // a new installation refuses LATIN1
	}

	for name, value := range settings {
		var known bool
		require.NoError(t, admin.QueryRow(t.Context(), "select current_setting($1, true) is not null", name).Scan(&known))
		if known {
			_, err := admin.Exec(t.Context(), fmt.Sprintf("alter role %s in database %s set %s = '%s'", Role, quote(d.Name), name, value))
			require.NoError(t, err)
		}
	}
}
