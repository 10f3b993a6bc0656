package cli

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWhyNamesWhatIsNear(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
		if strings.HasPrefix(r.URL.Path, "/api/v1/status/delivery") {
			w.WriteHeader(http.StatusNotFound)
			_, _ = io.WriteString(w, `{"error":"Queue not found","code":"queue_not_found"}`)
			return true
		}
		_, _ = io.WriteString(w, `{"queues":[{"name":"orders"},{"name":"letters"}]}`)
		return true
	}
	got := run(t, "", "why", "ordres", "--url", f.URL)
	requireCode(t, ExitDone, got)
	require.True(t, strings.HasPrefix(got.stdout, `1. no_such_queue: queue "ordres" does not exist. Similar names: orders.`), got.stdout)
}

// A pop of a misspelt name makes a queue. A group that never popped is not said to have something to come.
func TestWhyNamesWhatIsNearWhereNothingIs(t *testing.T) {
	t.Parallel()
	delivery := `{"queue":"ordres","group":"g","partitions":[]}`
	f := newFake(t)
	f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
		answer := map[string]string{
			"/api/v1/status/delivery": delivery, "/api/v1/resources/queues": `{"queues":[{"name":"orders"},{"name":"ordres"}]}`,
			"/api/v1/consumer-groups": `[{"name":"billing","queueName":"orders"}]`, "/api/v1/cluster/mesh/members": `{}`,
			"/api/v1/cluster": `{}`,
		}[r.URL.Path]
		_, _ = io.WriteString(w, answer)
		return answer != ""
	}
	got := run(t, "", "why", "ordres", "--url", f.URL)
	requireCode(t, ExitDone, got)
	require.True(t, strings.HasPrefix(got.stdout, "1. empty: no messages have been pushed. Similar names: orders.\n"), got.stdout)

	delivery = `{"queue":"orders","group":"bilng","pending":9,"partitionCount":1,"partitions":[{"partition":"p","end":9}]}`
	got = run(t, "", "why", "orders", "--group", "bilng", "--url", f.URL)
	requireCode(t, ExitDone, got)
	require.True(t, strings.HasPrefix(got.stdout, "1. no_such_group: group bilng has never popped from orders. Similar names: billing.\n"), got.stdout)
}

func TestWhyRefusesWhatItCannotAnswer(t *testing.T) {
	t.Parallel()
	got := run(t, "", "why", "orders", "--transaction-id", "t-1")
	requireCode(t, ExitUsage, got)
	require.Contains(t, got.stderr, "--transaction-id requires --partition")

	old := answering(t, http.StatusNotFound, `{"error":"Not Found","code":"no_such_route"}`)
	got = run(t, "", "why", "orders", "--url", old.URL)
	requireCode(t, ExitFailed, got)
	require.Contains(t, got.stderr, "this broker is too old to support `waggle why`")
}

// It says that its database is disconnected, as the contract wants of a broker that cannot serve, and why.
func TestABrokerThatStartsHasNotLostItsDatabase(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	f.answer = func(w http.ResponseWriter, r *http.Request, _ []byte) bool {
		if r.URL.Path == "/health" {
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"status":"unhealthy","database":"disconnected","code":"WG0001","reason":"starting"}`)
			return true
		}
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w, `{"error":"pool","code":"WG0001","reason":"starting"}`)
		return true
	}
	got := run(t, "", "why", "orders", "--url", f.URL)
	requireCode(t, ExitDone, got)
	require.Equal(t, "1. broker_starting: "+f.URL+" is not ready: starting.\n"+
		"   Check the broker log for what it is waiting on, and run `waggle explain WG0001` for the remedy.\n", got.stdout)
	got = run(t, "", "doctor", "--url", f.URL)
	requireCode(t, ExitFailed, got)
	require.Contains(t, got.stdout, "broker-unhealthy: "+f.URL+" is not ready: starting.")
}
