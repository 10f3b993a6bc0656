package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/node"
	"waggle/pg/pgtest"
)

func jsonOfSize(bytes int) string { return `"` + strings.Repeat("a", bytes-2) + `"` }

// leaseJob returns the fields of the ack that completes a new job, without a result.
func leaseJob(s featureServer) string {
	c, err := client.New(client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	require.NoError(s, err)
	defer c.Close()

	s.expect(`PUT consumer-groups/g/queues/q {"delivery":"key","historySeconds":60}`, "200 ")
	s.expect(`POST push {"items":[{"queue":"q","partition":"p","payload":1}]}`, "201 ")
	got, err := c.Pop(s.Context(), client.PopRequest{Queue: "q", Group: "g", Delivery: client.PerKey, Wait: true})
	require.NoError(s, err)

	return fmt.Sprintf(`"partitionId":%q,"transactionId":%q,"leaseId":%q,"consumerGroup":"g","status":"completed"`,
		got.Messages[0].PartitionID, got.Messages[0].TransactionID, got.LeaseID)
}

func TestLargeResultsWaitForTheMigration(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{})
	job := leaseJob(s)

	ack := job + `,"result":` + jsonOfSize(jobinfo.LargeValueBytes+1)
	for _, request := range []string{
		`POST ack {%s}`,
		`POST ack/batch {"consumerGroup":"g","acknowledgments":[{%s}]}`,
		`POST ack/batch {"consumerGroup":"g","acknowledgments":[{%s}],"pop":{"queue":"q","delivery":"key"}}`,
		`POST transaction {"operations":[{"type":"ack",%s}]}`,
	} {
		s.expect(fmt.Sprintf(request, ack), "400 …result must be at most 65536 bytes…waggle migrate finalize")
	}
	s.expect(`POST ack {`+job+`,"result":`+jsonOfSize(jobinfo.LargeValueBytes)+`}`, `200 …"success":true`)
}

func TestOnlyAStatusWithWaitHasALargeResult(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	job, result := leaseJob(s), jsonOfSize(jobinfo.MaxResultBytes)

	s.expect(`POST ack {`+job+`,"result":`+jsonOfSize(jobinfo.MaxResultBytes+1)+`}`, "400 …at most 4194304 bytes")
	s.expect(`POST ack {`+job+`,"result":`+result+`}`, `200 …"success":true`)

	const status = "GET consumer-groups/g/queues/q/messages/status?partition=p&offset=0"
	s.expect(status, `200 {"state":"completed","result":null,"resultOmitted":true`)
	s.expect(status+"&details=true", `200 …"resultOmitted":true`)
	s.expect(status+"&wait=true&timeout=0", `200 {"state":"completed","result":`+result+`,"progress"`)
}
