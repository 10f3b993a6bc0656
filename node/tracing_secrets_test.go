package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMistypedSecretsOfTheTraceExporterAreNotLogged(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	collector := startCollector(t)
	const endpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT="

	for name, row := range map[string]struct {
		settings []string
		codes    []string
	}{
		"malformed": {[]string{endpoint + "http://app:Toast/Marmalade@127.0.0.1:1"}, []string{"WG0081"}},
		"ambiguous": {
			[]string{endpoint + collector.URL + "/Toast@Marmalade", "OTEL_EXPORTER_OTLP_HEADERS=authorization Quince"},
			[]string{"WG0082", "WG0083"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			settings := append(row.settings, "OTEL_EXPORTER_OTLP_ENDPOINT="+collector.URL, "OTEL_BSP_SCHEDULE_DELAY=20")
			broker := testkit.StartCluster(t, database, 1, settings...)[0]
			tracedPush(t, broker, "jobs", "4bf92f3577b34da6a3ce929d0e0e4736", "01")

			for _, code := range row.codes {
				broker.Log.Await(t, code)
			}
			require.Contains(t, broker.Log.String(), "percent-encode")
			require.NotRegexp(t, "(?i)toast|marmalade|quince", broker.Log.String())
		})
	}
}
