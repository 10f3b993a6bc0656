package host_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDuplicatesAreShownBesideMessages(t *testing.T) {
	t.Parallel()
	file := testkit.ConnectorsFile(t, "sources: {s: {type: http, queue: q}}")
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, file)[0]
	for range 3 {
		testkit.PostInbound(t, m.URL+"/inbox/s", "1", "Idempotency-Key", "k")
	}

	require.EqualValues(t, 1, m.Metric(t, `waggle_connector_messages_total{kind="source",name="s"}`))
	require.EqualValues(t, 2, m.Metric(t, `waggle_connector_duplicates_total{kind="source",name="s"}`))

	list := testkit.StartProcess(t, []string{"WAGGLE_URL=" + m.URL}, nil, "connector", "list")
	require.Zero(t, list.ExitCode(t, testkit.Timeout))
	require.Regexp(t, `MESSAGES HERE +DUPLICATES(?s:.*)source +s +http +q +1 +2 `, list.Log.String())

	page := testkit.Call(t, http.MethodGet, m.URL+"/ui/connectors", "")
	require.Regexp(t, `>Messages<.*>Duplicates<(?s:.*)>1<.*>2<`, page.Body)
}
