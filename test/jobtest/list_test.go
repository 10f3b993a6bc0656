package jobtest

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// app is the app "shop" on one broker. Its normal queue is encrypted.
type app struct {
	jobQueue
	database string
}

func startApp(t *testing.T) app {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	key := "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("0123456789abcdef", 4)
	brokers := testkit.StartSQSCluster(t, database.URL, 1, key)
	brokers.AwaitLeader(t, brokers[0], 0)

	url := brokers[0].URL
	q := jobQueue{t: t, url: url, client: testkit.NewClient(t, url), name: "shop.normal", group: "tasks"}
	_, err := q.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	q.configure(map[string]any{"encryptionEnabled": true})
	return app{q, database.URL}
}

// run ends the next job with a status, and returns its idempotency key.
func (a app) run(status client.AckStatus) string {
	request := client.PopRequest{Queue: a.name, Group: a.group, Delivery: client.PerKey, Batch: 1, Wait: true}
	got, err := a.client.Pop(a.t.Context(), request)
	require.NoError(a.t, err)
	require.NotNil(a.t, got)

	message := got.Messages[0]
	ack := message.Ack()
	ack.Status = status
	a.ack(ack)
	return jobinfo.FirstID(message.ID, message.TransactionID, message.Headers[jobinfo.FirstIDHeader])
}

func TestEveryKindOfJobIsFoundOnceAndFollowedThroughReplays(t *testing.T) {
	a := startApp(t)
	ctx := t.Context()
	stream := client.NewStream[int](a.client, a.name)

	for _, kind := range []string{"plain", "delayed", "unique", "debounced"} {
		tags := `{"kind":"` + kind + `"}`
		options := []client.SendOption{client.WithHeader("waggle-task", "bill"), client.WithHeader("waggle-tags", tags)}
		unique := client.UniqueJob{
			Queue: a.name, Unique: kind, Payload: json.RawMessage("1"),
			Headers: map[string]string{"waggle-task": "bill", "waggle-tags": tags},
		}
		var handle *client.JobHandle
		var err error
		switch kind {
		case "plain":
			handle, err = stream.Submit(ctx, a.group, 1, options...)
		case "delayed":
			handle, err = stream.Submit(ctx, a.group, 1, append(options, client.WithDelay(time.Millisecond))...)
		case "debounced":
			unique.DebounceMs = 1
			fallthrough
		default:
			handle, _, err = a.client.SubmitUnique(ctx, unique)
		}
		require.NoError(t, err)

		key := a.run(client.DeadLetter)
		for _, status := range []client.AckStatus{client.DeadLetter, client.Completed} {
			a.status(handle.Ref(), client.JobDeadLettered)
			_, err := a.client.ReplayDeadLetters(ctx, client.ReplayManyRequest{Queue: a.name, Scope: client.ScopeQueue})
			require.NoError(t, err)
			require.Equal(t, key, a.run(status), kind)
		}
		status, err := handle.Wait(ctx)
		require.NoError(t, err)
		require.Equal(t, client.JobCompleted, status.State, kind)

		page, err := a.client.ListJobs(ctx, client.JobQuery{App: "shop", Tags: map[string]string{"kind": kind}})
		require.NoError(t, err)
		require.Len(t, page.Rows, 1, kind)
		listed, err := a.client.Job(page.Rows[0].Job)
		require.NoError(t, err)
		described, err := a.client.DescribeJob(ctx, listed.Ref())
		require.NoError(t, err)
		require.Equal(t, client.JobCompleted, described.State)
		want := client.JobDetails{Task: "bill", Arguments: json.RawMessage("1"), Tags: map[string]string{"kind": kind}}
		require.Equal(t, want, page.Rows[0].JobDetails)
		require.Equal(t, &want, described.Details)
	}
}

func TestBadTagsAndFiltersAreRefusedByName(t *testing.T) {
	a := startApp(t)
	const headers = `"headers":{"waggle-task":"t","waggle-tags":"{\"order\":1}"}`
	const message = `"queue":"shop.normal",` + headers
	const good = `{"queue":"shop.normal","payload":1}`
	const items = `"items":[` + good + `,{"payload":1,` + message + `}]`
	const timer = `"op":"schedule","timerKey":"k","delayMs":60000,"txn":"t","payload":"e30="`
	for _, row := range [][3]string{
		{"POST", "push", `{` + items + `}`},
		{"POST", "push", `{"items":[{"payload":1,"delayMs":60000,` + message + `}]}`},
		{"POST", "transaction", `{"operations":[{"type":"push",` + items + `}]}`},
		{"POST", "timers", `[{` + timer + `,` + message + `}]`},
		{"PUT", "schedules/s", `{"cron":"* * * * *","payload":1,` + message + `}`},
		{"POST", "tasks/submit", `{"unique":"u",` + message + `}`},
		{"POST", "flows", `{"stages":[{"jobs":[` + good + `]},{"jobs":[{` + message + `}]}]}`},
	} {
		got := testkit.Call(t, row[0], a.url+"/api/v1/"+row[1], row[2])
		require.Equal(t, http.StatusBadRequest, got.Status, row[1]+": "+got.Body)
		require.Contains(t, got.Body, "waggle-tags", row[1])
	}

	// The client changes to the compact encoding after its first push.
	other := client.Item{Queue: "other", Payload: []byte("1"), Headers: map[string]string{"waggle-tags": "free text"}}
	_, err := a.client.Push(t.Context(), []client.Item{other})
	require.NoError(t, err)
	other.Queue, other.Headers["waggle-task"] = a.name, "t"
	_, err = a.client.Push(t.Context(), []client.Item{other})
	require.ErrorContains(t, err, "waggle-tags")

	testkit.AwaitSQL(t, testkit.ConnectTo(t, a.database), `(select count(*) from waggle.segment) = 1 and not exists (
		select from waggle.timer union all select from waggle.schedule union all select from waggle.flow
		union all select from waggle.unique_job)`)

	for _, filter := range []string{
		"task=a+b", "state=done", "tag=order", "tag==1", "since=2h", "limit=0", "limit=x",
		"after=1", "tags=a=1", "app=b",
	} {
		got := testkit.Call(t, http.MethodGet, a.url+"/api/v1/tasks/jobs?app=shop&"+filter, "")
		require.Equal(t, http.StatusBadRequest, got.Status, filter)
		field, _, _ := strings.Cut(filter, "=")
		require.Contains(t, got.Body, field)
		require.Contains(t, got.Body, `"invalid_request"`)
	}
}
