package jobtest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

func (in installation) nesting(t *testing.T) {
	nested := func(levels int) string { return strings.Repeat("[", levels) + strings.Repeat("]", levels) }
	q := in.queueWithHistory(t, "nested")
	q.push("a")
	leased := q.pop("a")

	place := fmt.Sprintf(`"partitionId":%q,"offset":0`, leased.PartitionID)
	ack := fmt.Sprintf(`%s,"transactionId":"a","consumerGroup":"g","leaseId":%q,"result":VALUE`, place, leased.LeaseID)
	extend := "lease/" + leased.LeaseID + "/extend"
	for path, body := range map[string]string{
		"ack":         `{` + ack + `}`,
		"transaction": `{"operations":[{"type":"ack",` + ack + `}]}`,
		extend:        `{"progress":[{` + place + `,"value":VALUE}]}`,
	} {
		for _, levels := range []int{501, 512, 600} {
			request := strings.Replace(body, "VALUE", nested(levels), 1)
			got := testkit.Call(t, http.MethodPost, q.url+"/api/v1/"+path, request)
			assert.Equal(t, http.StatusBadRequest, got.Status, "%s with %d levels", path, levels)
			assert.Contains(t, got.Body, "nested")
		}
	}
	q.status(q.named("a"), client.JobLeased)

	deepest := "[{}," + nested(499) + "]"
	q.push("b")
	q.complete("b", deepest)
	require.Equal(t, deepest, string(q.status(q.named("b"), client.JobCompleted).Result))
}
