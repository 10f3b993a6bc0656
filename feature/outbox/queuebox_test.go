package outbox_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// newQueueBoxDatabase returns the URL of a database with QueueBox's tables.
func newQueueBoxDatabase(t *testing.T) string {
	tables, err := os.ReadFile("testdata/queuebox.txt")
	require.NoError(t, err)
	url := pgtest.New(t, pgtest.Empty()).URL
	testkit.RunSQL(t, testkit.ConnectTo(t, url), string(tables))
	return url
}

// leftByQueueBox are a sent row, and unfinished ones: claimed, waiting for a retry, new and dead.
const leftByQueueBox = `
	insert into outbox (topic, key, payload, state, attempt, scheduled_at, lease_expires_at) values
		('order.paid', 'k', '1', 'sent', 0, now(), null),
		('order.paid', 'k', '2', 'processing', 0, now(), now() + interval '1 hour'),
		('order.paid', 'k', '3', 'pending', 2, now() + interval '1 hour', null),
		('order.paid', 'k', '4', 'pending', 0, now(), null),
		('order.paid', 'k', '5', 'dead', 6, now(), null);
	insert into inbox (source, idempotency_key, payload, consumption, state)
	values ('payments', 'old', '{}', 'pull', 'processed')`

var guideBlock = regexp.MustCompile("(?ms)^```(\\w+)\n(.*?)^```$")

// runGuideStep runs one line of a block. The broker is the one that the guide starts.
func runGuideStep(t *testing.T, language, line string, conn *pgx.Conn, broker *testkit.Member) {
	arguments := strings.ReplaceAll(strings.TrimPrefix(line, "bin/waggle "), "'", "")
	switch {
	case language == "sql":
		testkit.RunSQL(t, conn, line)
	case strings.Contains(arguments, "--check"):
		check := exec.CommandContext(t.Context(), testkit.Program(t), "serve", "--check")
		check.Env = broker.Environ
		output, err := check.CombinedOutput()
		require.NoError(t, err, "%s", output)
	case strings.HasPrefix(arguments, "serve"):
		broker.Restart(t)
		testkit.AwaitSQL(t, conn, "bool_and(state in ('sent', 'dead')) from outbox")
	default:
		testkit.Shell{T: t, URL: broker.URL}.Run(0, "", arguments)
		testkit.AwaitSQL(t, conn, "bool_and(state in ('sent', 'dead')) from outbox")
	}
}

func TestTheGuideMovesQueueBoxTables(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/migrate/from-queuebox.md")
	require.NoError(t, err)
	blocks := guideBlock.FindAllStringSubmatch(string(guide), -1)
	connectors, steps := blocks[1][2], blocks[2:] // the first is QueueBox's file

	delivered := make(chan string, 100)
	billing := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		assert.NoError(t, err)
		delivered <- r.URL.Path + " " + r.Header.Get("X-Topic") + " " + string(body)
	}))
	t.Cleanup(billing.Close)

	shop := newQueueBoxDatabase(t)
	conn := testkit.ConnectTo(t, shop)
	testkit.RunSQL(t, conn, leftByQueueBox)
	broker := testkit.NewMember(t, "broker", pgtest.New(t, pgtest.Finalized()).URL,
		testkit.ConnectorsFile(t, "%s", connectors),
		"SHOP_DATABASE_URL="+shop, "BILLING_URL="+billing.URL, "PAYMENTS_TOKEN=token")
	for _, block := range steps {
		for line := range strings.Lines(block[2]) {
			runGuideStep(t, block[1], strings.TrimSpace(line), conn, broker)
		}
	}

	for _, want := range strings.Fields("2 3 4  5  1 2 3 4 5") { // the start, the retry and the replay
		select {
		case got := <-delivered:
			require.Equal(t, "/events order.paid "+want, got)
		case <-time.After(testkit.Timeout):
			require.Fail(t, "not delivered", want)
		}
	}

	post := func(body string) int {
		return testkit.PostInbound(t, broker.URL+"/inbox/payments", body,
			"Authorization", "Bearer token", "X-Correlation-Id", "c-1")
	}
	require.Equal(t, http.StatusOK, post(`{"id":"old"}`), "QueueBox has stored this key")
	require.Equal(t, http.StatusAccepted, post(`{"id":"new","order":7}`))
	testkit.AwaitSQL(t, conn, `(state, consumption, aggregate_id, correlation_id) = ('pending', 'pull', '7', 'c-1')
		from inbox where idempotency_key = 'new'`)
}
