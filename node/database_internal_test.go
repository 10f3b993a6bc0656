package node

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/pg"
)

// What the pools open together is what waggle doctor reckons with.
func TestMetricsShowEveryPool(t *testing.T) {
	t.Parallel()
	config := pg.Config{URL: "postgres://127.0.0.1:1/none", MaxConns: 16, FlushConns: pg.FlushConnsFor(4)}
	db, err := pg.Open(t.Context(), config)
	require.NoError(t, err)
	defer db.Close()
	const name = "waggle_pg_pool_connections_limit"
	require.NoError(t, testutil.CollectAndCompare(newPoolCollector(db), strings.NewReader("# HELP "+name+" Maximum number of connections in the pool.\n# TYPE "+name+" gauge\n"+
		name+"{pool=\"bundle\"} 3\n"+name+"{pool=\"flush\"} 8\n"+name+"{pool=\"general\"} 4\n"+name+"{pool=\"probe\"} 4\n"), name))
	require.Equal(t, 3+8+4+4, config.PoolConns())
}
