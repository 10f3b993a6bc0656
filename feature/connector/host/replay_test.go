package host_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// recordingWebhook reports the headers of each request, and refuses the first few for good.
func recordingWebhook(t *testing.T, refusals int) (url string, next func() http.Header) {
	requests, refuse := make(chan http.Header, 10), make(chan struct{}, refusals)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Header
		select {
		case refuse <- struct{}{}:
			w.WriteHeader(http.StatusBadRequest)
		default:
		}
	}))
	t.Cleanup(server.Close)

	return server.URL, func() http.Header {
		select {
		case header := <-requests:
			return header
		case <-time.After(time.Minute):
			require.FailNow(t, "the webhook was not called")
			return nil
		}
	}
}

func TestAReplayFiresOnlyTheWebhookThatFailed(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"partition", "key"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			mailerURL, mailer := recordingWebhook(t, 1)
			billingURL, billing := recordingWebhook(t, 0)
			database := pgtest.New(t, pgtest.Finalized()).URL
			file := testkit.ConnectorsFile(t, "destinations: {"+
				"mailer: {type: http, queue: orders, delivery: %s, maxAttempts: 1, baseUrl: %q}, "+
				"billing: {type: http, queue: orders, baseUrl: %q}}", mode, mailerURL, billingURL)
			c := testkit.NewClient(t, testkit.StartCluster(t, database, 1, file)[0].URL)
			push := func(key string) {
				item := client.Item{Queue: "orders", Partition: "p", Key: key, Payload: []byte("1")}
				_, err := c.Push(t.Context(), []client.Item{item})
				require.NoError(t, err)
			}

			push("first")
			failed := mailer()
			require.Equal(t, "first", billing().Get("X-Message-Key"))
			testkit.AwaitSQL(t, testkit.ConnectTo(t, database), "exists (select from waggle.dead_letter)")

			counts, err := c.ReplayDeadLetters(t.Context(), client.ReplayManyRequest{Queue: "orders"})
			require.NoError(t, err)
			require.Equal(t, 1, counts.Replayed)
			require.NotEmpty(t, failed.Get("X-Message-Id"))
			require.Equal(t, failed, mailer(), "the IDs and the attempt are those of the first request")

			// The partition is ordered, so a copy of the first message would arrive before this one.
			push("second")
			require.Equal(t, "second", billing().Get("X-Message-Key"))
			require.Equal(t, "second", mailer().Get("X-Message-Key"))
		})
	}
}
