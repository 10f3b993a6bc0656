package api_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api"
	"waggle/client"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestJobsAreAsDescribed(t *testing.T) {
	s := newFeatureServer(t, node.FeatureLimits{}, pgtest.Finalized())
	c, err := client.New(client.Config{URLs: []string{s.url}, Tenant: s.tenant})
	require.NoError(t, err)
	defer c.Close()

	const group, status = "consumer-groups/{group}/queues/{queue}", "GET consumer-groups/g/queues/q/messages/status?"
	var lease string
	send := func(method, path, body, pattern string) {
		t.Helper()
		api.RequireRequestDescribed(t, method, "/api/v1/"+path, body)
		target := strings.NewReplacer("{group}", "g", "{queue}", "q", "{leaseId}", lease).Replace(path)
		s.expect(method+" "+target+" "+body, pattern)
	}

	send("PUT", group, `{"delivery":"key","maxOpen":2,"fair":true,"maxInFlightPerPartition":5,"historySeconds":60}`,
		`200 …"maxOpen":2`)
	for range 5 {
		s.expect(`POST push {"items":[{"queue":"q","partition":"p","key":"k","payload":1}]}`, "201 ")
	}
	got, err := c.Pop(t.Context(), client.PopRequest{Queue: "q", Group: "g", Delivery: client.PerKey, Batch: 5})
	require.NoError(t, err)
	first := got.Messages[0]
	lease = got.LeaseID
	place := fmt.Sprintf(`"partitionId":%q,"offset":0`, first.PartitionID)

	send("POST", group+"/messages/cancel", `{"partition":"p","offset":0}`, `200 {"state":"cancelling"}`)
	send("POST", group+"/messages/cancel", `{"partition":"p","offset":4}`, `200 {"state":"cancelled"}`)
	send("POST", group+"/messages/cancel", `{"key":"k","transactionId":"t"}`, "404 …message_not_found")
	send("POST", "lease/{leaseId}/extend", `{"progress":[{`+place+`,"value":50}]}`, `200 …"cancelled":[{`)
	s.expect(status+"id="+first.ID, `200 …"progress":50…"cancelling":true`)

	s.expect("GET consumer-groups", `200 …"maxOpen":2,"fair":true,"maxInFlightPerPartition":5,"historySeconds":60`)
	s.expect("GET consumer-groups/g/queues/q/messages?state=cancelled", `200 …"offset":0…"offset":4`)
	s.expect("GET status/delivery?queue=q&group=g", `200 …"stopped":true…"limit":2…"stop":{…"cancelling":true`)
	s.expect("GET status/message?partitionId="+first.PartitionID+"&id="+first.ID, `200 …"cancelling":true`)

	const ack = `{%s,"transactionId":%q,"leaseId":%q,"consumerGroup":"g","status":"completed","result":[1]}`
	send("POST", "ack", fmt.Sprintf(ack, place, first.TransactionID, lease), "200 ")
	s.expect(status+"partition=p&offset=0&wait=true", `200 {"state":"completed","result":[1]…"outcome":"completed"`)
	s.expect(status+"offset=0", "400 ")
}
