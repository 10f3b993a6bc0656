package node

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMetricsSayWhetherTheDatabaseAnswers(t *testing.T) {
	t.Parallel()
	db, err := pg.Open(t.Context(), pg.Config{URL: pgtest.New(t).URL, MaxConns: 4})
	require.NoError(t, err)
	defer db.Close()
	ids, err := wireid.NewCodec([]byte("test"))
	require.NoError(t, err)
	b := broker.New(broker.Config{DB: db, IDs: ids, Logger: zap.NewNop(), Lanes: 1})
	defer b.Close()
	c := &queenCollector{node: &Node{db: db, broker: b, logger: zap.NewNop()}, start: time.Now(), scraped: time.Now()}
	says := func(healthy string) {
		t.Helper()
		const name = "queen_file_buffer_db_healthy"
		require.NoError(t, testutil.CollectAndCompare(c, strings.NewReader("# HELP "+name+
			" Whether the last database query for these metrics succeeded.\n# TYPE "+name+" gauge\n"+name+" "+healthy+"\n"), name))
	}
	says("1")
	db.Pool().Close()
	says("1") // it is not asked at each scrape
	c.read = time.Time{}
	says("0")
}
