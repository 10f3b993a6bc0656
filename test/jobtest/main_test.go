package jobtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// jobQueue is a queue and one of its groups, on one broker. Its jobs are in the partition p.
type jobQueue struct {
	t           *testing.T
	url         string
	client      *client.Client
	name, group string
}

// newJobQueue creates the group g with key delivery.
func newJobQueue(t *testing.T, m *testkit.Member, name string) jobQueue {
	q := jobQueue{t: t, url: m.URL, client: testkit.NewClient(t, m.URL), name: name, group: "g"}
	q.configureGroup(`{"delivery":"key","subscriptionMode":"all"}`)
	return q
}

// call sends a request to a path below the group.
func (q jobQueue) call(method, path, body string) testkit.Response {
	q.t.Helper()
	return testkit.Call(q.t, method, q.url+"/api/v1/consumer-groups/"+q.group+"/queues/"+q.name+path, body)
}

func (q jobQueue) configureGroup(settings string) {
	q.t.Helper()
	got := q.call(http.MethodPut, "", settings)
	require.Equal(q.t, http.StatusOK, got.Status, got.Body)
}

func (q jobQueue) configure(options map[string]any) {
	q.t.Helper()
	_, err := q.client.Configure(q.t.Context(), client.Configuration{Queue: q.name, Options: options})
	require.NoError(q.t, err)
}

// push uses the first letter of each transaction ID as its key.
func (q jobQueue) push(ids ...string) []client.PushResult {
	q.t.Helper()
	var items []client.Item
	for _, id := range ids {
		payload := fmt.Appendf(nil, "%q", id)
		items = append(items,
			client.Item{Queue: q.name, Partition: "p", Key: id[:1], TransactionID: id, Payload: payload})
	}

	results, err := q.client.Push(q.t.Context(), items)
	require.NoError(q.t, err)
	return results
}

// pop expects exactly one job, and returns the ack that completes it.
func (q jobQueue) pop(id string) client.Ack {
	q.t.Helper()
	request := client.PopRequest{Queue: q.name, Group: q.group, Delivery: client.PerKey, Batch: 10, Wait: true}
	got, err := q.client.Pop(q.t.Context(), request)
	require.NoError(q.t, err)
	require.NotNil(q.t, got, "%s was not delivered", id)
	require.Len(q.t, got.Messages, 1)
	require.Equal(q.t, id, got.Messages[0].TransactionID)
	return got.Messages[0].Ack()
}

func (q jobQueue) ack(ack client.Ack) {
	q.t.Helper()
	result, err := q.client.Ack(q.t.Context(), q.group, ack)
	require.NoError(q.t, err)
	require.True(q.t, result.Success, result.Error)
}

// complete pops a job, and reports the JSON value as its progress and its result.
func (q jobQueue) complete(id, value string) {
	q.t.Helper()
	ack := q.pop(id)
	body := fmt.Sprintf(`{"progress":[{"partitionId":%q,"offset":%d,"value":%s}]}`, ack.PartitionID, *ack.Offset, value)
	extended := testkit.Call(q.t, http.MethodPost, q.url+"/api/v1/lease/"+ack.LeaseID+"/extend", body)
	require.Contains(q.t, extended.Body, `"success":true`)

	ack.Result = new(json.RawMessage(value))
	q.ack(ack)
}

func (q jobQueue) named(id string) client.JobRef {
	return client.JobRef{Queue: q.name, Group: q.group, Partition: "p", TransactionID: id}
}

func (q jobQueue) withID(messageID string) client.JobRef {
	return client.JobRef{Queue: q.name, Group: q.group, ID: messageID}
}

func (q jobQueue) cancel(job client.JobRef, want client.JobState) {
	q.t.Helper()
	state, err := q.client.CancelJob(q.t.Context(), job)
	require.NoError(q.t, err)
	require.Equal(q.t, want, state)
}

func (q jobQueue) status(job client.JobRef, want client.JobState) *client.JobStatus {
	q.t.Helper()
	status, err := q.client.JobStatus(q.t.Context(), job)
	require.NoError(q.t, err)
	require.Equal(q.t, want, status.State)
	return status
}
