package api

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/admin"
)

var (
	queueID  = uuid.MustParse("8d0b5a2e-1111-4222-8333-944444444444")
	identity = admin.QueueIdentity{ID: queueID, Name: "bills", Namespace: "bills", CreatedAt: created}
)

// breakQueries makes every statement about queues fail.
func (f *fixture) breakQueries() {
	_, err := f.db.Pool().Exec(f.Context(), `alter table waggle.queue rename to hidden`)
	require.NoError(f, err)
}

func (f *fixture) requireFailure(w *httptest.ResponseRecorder, text string) {
	f.Helper()
	require.Equal(f, http.StatusInternalServerError, w.Code)
	require.Contains(f, w.Body.String(), `{"error":"`+text+`","reason":`)
}

func TestQueueListHasTheShapeOfTheContract(t *testing.T) {
	t.Parallel()
	f := setup(t, withDatabase)
	f.requireJSON(f.do("GET", "/api/v1/resources/queues", ""), http.StatusOK, `{"queues":[]}`)
	queues := []admin.QueueSummary{
		{QueueIdentity: identity, Partitions: 3, RetainedBytes: 5120, Segments: 4, Messages: 120, Pending: 20, Processing: 10},
		{QueueIdentity: admin.QueueIdentity{ID: queueID, Name: `"`, CreatedAt: created}},
	}
	const head = `"id":"8d0b5a2e-1111-4222-8333-944444444444","name":`
	list := appendList(nil, "", queues, appendQueueSummary)
	require.Equal(t, string(list), `[{`+head+
		`"bills","namespace":"bills","task":"","createdAt":"2031-04-05T06:07:08.123Z","partitions":3,"retainedBytes":5120,`+
		`"storedBytes":8251,`+
		`"segments":{"segments":4,"messages":120},"messages":{"total":120,"pending":20,"processing":10}},{`+head+
		`"\"","namespace":"","task":"","createdAt":"2031-04-05T06:07:08.123Z","partitions":0,"retainedBytes":0,`+
		`"storedBytes":0,`+
		`"segments":{"segments":0,"messages":0},"messages":{"total":0,"pending":0,"processing":0}}]`)

	f.do("POST", "/api/v1/configure", `{"queue":"bills"}`)
	require.Contains(t, f.do("GET", "/api/v1/resources/queues?stats=cached", "").Body.String(), `"name":"bills"`)

	f.breakQueries()
	f.requireFailure(f.do("GET", "/api/v1/resources/queues", ""), "list queues failed")
}

func TestQueueDetailHasTheShapeOfTheContract(t *testing.T) {
	t.Parallel()
	f := setup(t, withDatabase)
	f.requireJSON(f.do("GET", "/api/v1/resources/queues/nothing", ""), http.StatusNotFound, `{"error":"Queue not found"}`)
	queue := &admin.QueueDetail{
		QueueIdentity: identity, Options: []byte(storedOptionsText), OptionsVersion: 2, Priority: 7, RetainedBytes: 9, Segments: 1,
		Totals: admin.Counts{Total: 5, Pending: 2, Processing: 1, Completed: 2, DeadLetter: 4},
		Partitions: []admin.PartitionDetail{
			{ID: partitionID, Name: "a", CreatedAt: created, Counts: admin.Counts{Total: 5, Pending: 2, Processing: 1, Completed: 2, DeadLetter: 4}, Oldest: created, Newest: created.Add(time.Second)},
			{ID: partitionID, Name: "b", CreatedAt: created},
		},
	}
	require.Equal(t, string(appendQueueDetail(nil, queue)),
		`{"id":"8d0b5a2e-1111-4222-8333-944444444444","name":"bills","namespace":"bills","task":"","createdAt":"2031-04-05T06:07:08.123Z",`+
			`"priority":7,"options":`+storedOptionsText+`,"optionsVersion":2,"partitions":[`+
			`{"id":"5c0e6a0e-7a0b-4a4e-9c55-0f6c4a1f2b77","name":"a","createdAt":"2031-04-05T06:07:08.123Z",`+
			`"stats":{"total":5,"pending":2,"processing":1,"completed":2,"failed":null,"deadLetter":4},`+
			`"oldestMessage":"2031-04-05T06:07:08.123Z","newestMessage":"2031-04-05T06:07:09.123Z"},`+
			`{"id":"5c0e6a0e-7a0b-4a4e-9c55-0f6c4a1f2b77","name":"b","createdAt":"2031-04-05T06:07:08.123Z",`+
			`"stats":{"total":0,"pending":0,"processing":0,"completed":0,"failed":null,"deadLetter":0},"oldestMessage":null,"newestMessage":null}],`+
			`"totals":{"total":5,"pending":2,"processing":1,"completed":2,"failed":null,"deadLetter":4},`+
			`"retainedBytes":9,"storedBytes":258,"segments":{"segments":1,"messages":5}}`)

	f.do("POST", "/api/v1/configure", `{"queue":"a/b c"}`)
	require.Contains(t, f.do("GET", "/api/v1/resources/queues/a/b%20c", "").Body.String(), `"name":"a/b c"`)

	f.breakQueries()
	f.requireFailure(f.do("GET", "/api/v1/resources/queues/q", ""), "describe queue failed")
	// A name that cannot exist is not asked for.
	f.requireJSON(f.do("GET", "/api/v1/resources/queues/a%00b", ""), http.StatusNotFound, `{"error":"Queue not found"}`)
}

func TestQueueDelete(t *testing.T) {
	t.Parallel()
	f := setup(t, withDatabase)
	f.do("POST", "/api/v1/configure", `{"queue":"bi/lls"}`)
	f.requireJSON(f.do("DELETE", "/api/v1/resources/queues/bi/lls", "", "Content-Type", "application/json"), http.StatusOK,
		`{"deleted":true,"queue":"bi/lls","existed":true}`)
	f.requireJSON(f.do("DELETE", "/api/v1/resources/queues/bills", ""), http.StatusOK,
		`{"deleted":false,"queue":"bills","existed":false,"message":"Queue not found"}`)
	f.requireJSON(f.do("DELETE", "/api/v1/resources/queues/a%01", ""), http.StatusOK,
		`{"deleted":false,"queue":"a\u0001","existed":false,"message":"Queue not found"}`)

	f.breakQueries()
	f.requireFailure(f.do("DELETE", "/api/v1/resources/queues/bills", ""), "delete failed")
}

func TestDeadLettersHaveTheShapeOfTheContract(t *testing.T) {
	t.Parallel()
	f := setup(t, likeQueen, withDatabase)
	f.requireJSON(f.do("GET", "/api/v1/dlq", ""), http.StatusOK, `{"messages":[],"pagination":{"limit":100,"offset":0},"total":0}`)

	letters := []admin.DeadLetter{{
		ID: 77, TransactionID: "b-1", PartitionID: partitionID, Queue: "bills", Partition: "acme", Group: "ledger",
		Error: "card refused", RetryCount: 3, Payload: []byte(`{"n": 1}`), FailedAt: created, PushedAt: created.Add(-time.Minute),
	}, {ProducerSub: "me", Payload: []byte("null"), FailedAt: created}}
	require.Equal(t, string(appendList(nil, "", letters, appendDeadLetter)), `[`+
		`{"id":"77","transactionId":"b-1","partitionId":"5c0e6a0e-7a0b-4a4e-9c55-0f6c4a1f2b77","queue":"bills","partition":"acme","consumerGroup":"ledger",`+
		`"errorMessage":"card refused","retryCount":3,"data":{"n": 1},"producerSub":null,"createdAt":"2031-04-05T06:07:08.123Z","failedAt":"2031-04-05T06:07:08.123Z","pushedAt":"2031-04-05T06:06:08.123Z"},`+
		`{"id":"0","transactionId":"","partitionId":"00000000-0000-0000-0000-000000000000","queue":"","partition":"","consumerGroup":"",`+
		`"errorMessage":"","retryCount":0,"data":null,"producerSub":"me",`+
		`"createdAt":"2031-04-05T06:07:08.123Z","failedAt":"2031-04-05T06:07:08.123Z","pushedAt":null}]`)

	const page = "queue=bi+lls&consumerGroup=ledger&limit=7&offset=3&partition=x&from=y&to=z"
	f.requireJSON(f.do("GET", "/api/v1/dlq?"+page, ""), http.StatusOK,
		`{"messages":[],"pagination":{"limit":7,"offset":3},"total":0}`)
	filter := admin.DeadLetterFilter{Queue: "bi lls", Group: "ledger", Limit: 7, Offset: 3}
	require.Equal(t, filter, readDeadLetterFilter(parseQuery(page)))

	for parameters, want := range map[string]admin.DeadLetterFilter{
		"limit=&offset=": {Limit: 100}, "limit=x&offset=-1": {Limit: 100}, "limit=0": {}, "limit=999999": {Limit: 10_000}, "limit=-5": {Limit: 100},
	} {
		require.Equal(t, want, readDeadLetterFilter(parseQuery(parameters)), parameters)
	}

	f.breakQueries()
	f.requireFailure(f.do("GET", "/api/v1/dlq", ""), "list dead letters failed")
}
