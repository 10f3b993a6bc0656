package tasktest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// leasedJob is a job that a test holds over plain HTTP.
type leasedJob struct {
	t   *testing.T
	api string
	// key is its idempotency key, and holder the fields that name its delivery.
	key, holder string
}

func leaseJob(t *testing.T) *leasedJob {
	t.Parallel()
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	j := &leasedJob{t: t, api: url + "/api/v1/"}
	j.post("tasks/declare", `{"app":"shop"}`)
	j.post("push", `{"items":[{"queue":"shop.normal","headers":{"waggle-task":"checkout"},"payload":{}}]}`)

	var popped struct {
		Messages []struct {
			ID, LeaseID, PartitionID string
			Offset                   int64
		}
	}
	pop := testkit.Call(t, http.MethodGet, j.api+"pop/queue/shop.normal?consumerGroup=tasks&delivery=key&wait=true", "")
	require.NoError(t, json.Unmarshal([]byte(pop.Body), &popped))
	m := popped.Messages[0]
	j.key = m.ID
	j.holder = fmt.Sprintf(`"leaseId":%q,"partitionId":%q,"offset":%d,"idempotencyKey":%q`,
		m.LeaseID, m.PartitionID, m.Offset, m.ID)
	return j
}

func (j *leasedJob) post(route, body string) testkit.Response {
	return testkit.Call(j.t, http.MethodPost, j.api+route, body)
}

func (j *leasedJob) step(fields string) string { return "{" + j.holder + "," + fields + "}" }

func TestBadStepsAndSignalsAreRefusedByField(t *testing.T) {
	j := leaseJob(t)
	long := strings.Repeat("a", 257)
	large := `"` + strings.Repeat("a", 4<<20) + `"`
	deep := strings.Repeat("[", 501) + strings.Repeat("]", 501)
	good := j.step(`"name":"s","kind":"step"`)

	for _, c := range []struct{ route, body, want string }{
		{"steps", j.step(`"kind":"step"`), "name must have 1 to 256 bytes"},
		{"steps", j.step(`"name":"` + long + `","kind":"step"`), "name must have 1 to 256 bytes"},
		{"steps", j.step(`"name":"a\u0000","kind":"step"`), "control characters"},
		{"steps", j.step(`"name":"s","kind":"nap"`), "kind must be"},
		{"steps", j.step(`"name":"s","kind":"step","value":` + large), "value must be at most 4194304 bytes"},
		{"steps", j.step(`"name":"s","kind":"step","value":` + deep), "value must be nested"},
		{"steps", j.step(`"name":"s","kind":"step","timeoutMs":1`), "timeoutMs does not apply"},
		{"steps", j.step(`"name":"s","kind":"sleep","value":1`), "value does not apply"},
		{"steps", j.step(`"name":"s","kind":"sleep","timeoutMs":7776000001`), "90 days"},
		{"steps", j.step(`"name":"s","kind":"sleep","timeoutMs":-1`), "timeoutMs must be"},
		{"steps", j.step(`"name":"s","kind":"step","result":1`), "result"},
		{"steps", `{"name":"s","kind":"step"}`, "leaseId must be"},
		{"suspend", j.step(`"name":""`), "name must have"},
		{"signal", `{"name":"paid"}`, "app"},
		{"signal", `{"app":"shop","name":"paid","value":` + large + `}`, "value must be at most"},
		{"signal", `{"app":"shop","name":"paid","requestId":"` + long + `"}`, "requestId must have"},
		{"steps/batch", `{"steps":[` + good + `,{}]}`, "steps[1]: leaseId"},
		{"steps/batch", `{"reads":[{"queue":"shop.normal"}]}`, "reads[0]: idempotencyKey"},
		{"steps/batch", `{"steps":[` + strings.Repeat(good+",", 128) + good + `]}`, "at most 128"},
	} {
		response := j.post("tasks/"+c.route, c.body)
		require.Equal(t, http.StatusBadRequest, response.Status, c.want)
		require.Contains(t, response.Body, c.want)
	}

	read := testkit.Call(t, http.MethodGet, j.api+"tasks/steps?queue=shop.normal&idempotencyKey="+j.key, "")
	require.JSONEq(t, `{"steps":[],"workflows":true}`, read.Body)
	require.JSONEq(t, `{"duplicate":false}`, j.post("tasks/signal", `{"app":"shop","name":"paid"}`).Body)
}

func TestABatchOfStepsLeavesOutWhatFailsOrDoesNotFit(t *testing.T) {
	j := leaseJob(t)
	type response struct {
		Reads [][]stepinfo.Step
		Steps []*stepinfo.Step
	}
	send := func(body string) (batch response) {
		require.NoError(t, json.Unmarshal([]byte(j.post("tasks/steps/batch", body).Body), &batch))
		return batch
	}

	stored := j.step(`"name":"s","kind":"step","value":7`)
	lost := strings.Replace(j.step(`"name":"t","kind":"step"`), `"offset":0`, `"offset":1`, 1)
	steps := send(`{"steps":[` + lost + "," + stored + `]}`).Steps
	require.Nil(t, steps[0])
	require.Equal(t, "7", string(steps[1].Value))

	read := `{"queue":"shop.normal","idempotencyKey":"` + j.key + `"}`
	others := `{"queue":"shop.low","idempotencyKey":"k"},{"queue":"of-no-app","idempotencyKey":"k"}`
	reads := send(`{"reads":[` + read + "," + others + `]}`)
	require.Equal(t, [][]stepinfo.Step{{*steps[1]}, {}, nil}, reads.Reads)

	j.post("tasks/steps", j.step(`"name":"large","kind":"step","value":"`+strings.Repeat("a", 60_000)+`"`))
	reads = send(`{"reads":[` + strings.Repeat(read+",", 29) + read + `]}`)
	require.Len(t, reads.Reads[0], 2)
	require.Nil(t, reads.Reads[29])
}
