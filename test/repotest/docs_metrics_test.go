package repotest_test

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/docgen"
	"waggle/internal/testkit/longtest"
)

const metricsPage = "docs/reference/metrics.md"

// metricTables are the tables of that page. A metric goes into the first one that it matches.
var metricTables = []struct{ name, pattern string }{
	{"process", `^waggle_(build|log)_`},
	{"consumers", `^waggle_admin_`},
	{"sizes", `^waggle_queue_`},
	{"objects", `^waggle_(object|tiering)_`},
	{"broker", `^waggle_(broker|status)_`},
	{"http", `^waggle_(http|pg|database)_`},
	{"kafka", `^waggle_kafka_`},
	{"sqs", `^waggle_sqs_`},
	{"mesh", `^waggle_mesh_`},
	{"leader", `^waggle_leader_`},
	{"features", `^waggle_`},
	{"queen", `^queen_`},
}

// transientMetrics depend on the moment of the scrape, so the page describes them outside its tables.
var transientMetrics = []string{"queen_parked_long_polls", "queen_queue_pop_lag_milliseconds"}

// metricsWorkload makes the brokers export lateMetrics and their like: it leaves a group, a dead letter and a limit.
const metricsWorkload = `
bin/waggle queue configure metrics-limited maxBytes=1GiB whenFull=dropOldest
echo 1 | bin/waggle push metrics-limited
echo 1 | bin/waggle push metrics-unbounded
pop=$(curl -s "$WAGGLE_URL/api/v1/pop/queue/metrics-unbounded?consumerGroup=g&subscriptionMode=all&wait=true")
curl -s "$WAGGLE_URL/api/v1/ack" -d "$(echo "$pop" | sed 's/.*"messages":\[{\([^}]*\)}.*/{\1,"status":"dlq"}/')"
curl -s -X POST "$WAGGLE_URL/api/v1/stats/refresh"
`

var lateMetrics = []string{
	"waggle_admin_lag_records", "waggle_queue_max_bytes", "waggle_queue_unbounded", "waggle_leader_job_seconds",
	"waggle_outbox_failed_rows", "queen_dlq_depth_by_queue",
}

// This is for `make docs`. TestTheDocumentsRunAsWritten makes the same check on the cluster that it already has.
func TestReferenceOfMetrics(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	c := startDevCluster(t)
	c.run(t, metricsWorkload)
	requireMetricsAreDocumented(t, c)
}

// requireMetricsAreDocumented compares the page with what brokers export after metricsWorkload.
func requireMetricsAreDocumented(t *testing.T, c *devCluster) {
	t.Helper()
	families := map[string]*dto.MetricFamily{}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for _, broker := range c.brokers {
			maps.Copy(families, scrapeFamilies(t, broker))
		}
		require.Subset(t, slices.Collect(maps.Keys(families)), lateMetrics)
	}, time.Minute, 500*time.Millisecond)

	for _, table := range metricTables {
		pattern := regexp.MustCompile(table.pattern)
		var rows [][]string
		for _, name := range slices.Sorted(maps.Keys(families)) {
			if pattern.MatchString(name) && !slices.Contains(transientMetrics, name) {
				rows = append(rows, metricRow(families[name]))
				delete(families, name)
			}
		}
		docgen.Table(t, metricsPage, table.name, rows)
	}
}

func scrapeFamilies(t require.TestingT, broker string) map[string]*dto.MetricFamily {
	response, err := http.Get(broker + "/metrics/prometheus")
	require.NoError(t, err)
	defer func() { assert.NoError(t, response.Body.Close()) }()

	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(response.Body)
	require.NoError(t, err)
	return families
}

func metricRow(family *dto.MetricFamily) []string {
	var labels []string
	for _, label := range family.GetMetric()[0].GetLabel() {
		labels = append(labels, label.GetName())
	}

	kind := strings.ToLower(family.GetType().String())
	return []string{docgen.Code(family.GetName()), kind, docgen.Code(labels...), family.GetHelp()}
}
