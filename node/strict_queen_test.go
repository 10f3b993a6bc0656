package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestStrictQueenChangesFourResponses(t *testing.T) {
	t.Parallel()
	for strict, want := range map[bool]struct{ ts, conflated, attempt string }{
		false: {`"ts":\d{13}}`, `"conflated":true`, `"deliveryAttempt":2`},
		true:  {`"ts":"[-\d]+T[:\d]+\.\d{6}Z"`, `"conflated":2`, `"deliveryAttempt":1`},
	} {
		url := testkit.StartCluster(t, pgtest.New(t).URL, 1, fmt.Sprint("WAGGLE_STRICT_QUEEN=", strict))[0].URL
		c, api := testkit.NewClient(t, url), url+"/api/v1"
		_, err := c.Push(t.Context(), []client.Item{{Queue: "q"}, {Queue: "q"}, {Queue: "q"}})
		require.NoError(t, err)
		popAndAck := func(query, status string) string {
			var got client.PopAnswer
			require.NoError(
				t,
				json.Unmarshal([]byte(testkit.Call(t, http.MethodGet, api+"/pop/queue/q?"+query, "").Body), &got),
			)
			return testkit.Call(
				t,
				http.MethodPost,
				api+"/ack",
				fmt.Sprintf(`{"transactionId":%q,"partitionId":%q,"consumerGroup":%q,"status":%q}`,
					got.Messages[0].TransactionID, got.PartitionID, got.Group, status),
			).Body
		}
		require.Regexp(t, want.ts, testkit.Call(t, http.MethodPost, api+"/fetch", `{"entries":[{"queue":"q"}]}`).Body)
		page, err := c.Fetch(t.Context(), "q", "Default", 0)
		require.NoError(t, err)
		require.WithinDuration(t, time.Now(), page.Records[0].CreatedAt, time.Minute)
		require.Contains(
			t,
			popAndAck("consumerGroup=g&subscriptionMode=all&conflation=true", "completed"),
			want.conflated,
		)
		require.Contains(
			t,
			testkit.Call(t, http.MethodDelete, api+"/consumer-groups/g", "").Body,
			fmt.Sprint(`"metadataDeleted":`, strict),
		)
		popAndAck("", "retry")
		require.Contains(t, testkit.Call(t, http.MethodGet, api+"/pop/queue/q?autoAck=true", "").Body, want.attempt)
	}
}
