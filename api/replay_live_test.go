package api_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/pg"
)

const bulkReplay = "/api/v1/dlq/replay"

// reject dead-letters the next message of the group in the queue "orders", and returns it.
func (l *live) reject(group, parameters, cause string) map[string]any {
	l.Helper()
	messages, lease := l.pop("orders", "batch=1&consumerGroup="+group+parameters)
	require.Len(l, messages, 1)

	body, err := json.Marshal(map[string]any{
		"transactionId": messages[0]["transactionId"], "partitionId": messages[0]["partitionId"], "leaseId": lease,
		"status": "dlq", "consumerGroup": group, "error": cause,
	})
	require.NoError(l, err)
	result := l.ask(http.StatusOK, "POST", "/api/v1/ack", string(body)).([]any)[0].(map[string]any)
	require.Equal(l, true, result["success"], "%v", result)
	return messages[0]
}

// drain completes the group's messages in the queue "orders", and returns their numbers.
func (l *live) drain(group, parameters string) (numbers []int) {
	l.Helper()
	for {
		messages, lease := l.pop("orders", "batch=100&consumerGroup="+group+parameters)
		if len(messages) == 0 {
			return numbers
		}
		l.ack(group, lease, "completed", messages...)
		numbers = append(numbers, numbersOf(messages)...)
	}
}

func (l *live) newestDeadLetter() string {
	l.Helper()
	letters := l.object(http.StatusOK, "GET", "/api/v1/dlq", "")["messages"].([]any)
	require.NotEmpty(l, letters)
	return letters[0].(map[string]any)["id"].(string)
}

// replayMany returns the counts of a bulk replay in the queue "orders".
func (l *live) replayMany(fields string) [2]int {
	l.Helper()
	got := l.object(http.StatusOK, "POST", bulkReplay, `{"queue":"orders",`+fields+`}`)
	return [2]int{int(got["replayed"].(float64)), int(got["remaining"].(float64))}
}

func TestAReplayForOneGroupReachesNoOther(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"partition", "key", "message"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			l, delivery := newLive(t, 2), "&delivery="+mode
			l.finalize()
			l.push("orders", "acme", 0, 1)
			require.Equal(t, []int{0}, l.drain("billing", ""))
			original := l.reject("mailer", delivery, "smtp is down")

			for _, path := range []func() (string, string){
				func() (string, string) { return "dlq/" + l.newestDeadLetter() + "/replay", `{"scope":"group"}` },
				func() (string, string) { return "dlq/" + l.newestDeadLetter() + "/replay/group", `` },
				func() (string, string) { return "dlq/" + l.newestDeadLetter() + "/replay", `` },
				func() (string, string) { return "dlq/" + l.newestDeadLetter() + "/replay", `{"queue":"orders"}` },
				func() (string, string) { return fmt.Sprintf("messages/%s/t-0/retry", original["partitionId"]), `{}` },
				func() (string, string) {
					return fmt.Sprintf("messages/%s/t-0/retry", original["partitionId"]), `{"scope":"group"}`
				},
			} {
				target, body := path()
				l.ask(http.StatusNotFound, "POST", "/api/v1/"+target, body, "X-Queen-Tenant", stranger.String())
				require.Equal(t, "group", l.object(http.StatusOK, "POST", "/api/v1/"+target, body)["scope"])
				l.ask(http.StatusNotFound, "POST", "/api/v1/"+target, body)

				again := l.reject("mailer", delivery, "smtp is still down")
				for _, field := range []string{"id", "transactionId", "data", "deliveryAttempt"} {
					require.Equal(t, original[field], again[field], field)
				}
			}

			require.Equal(t, [2]int{1, 0}, l.replayMany(`"consumerGroup":"mailer"`))
			require.Equal(t, []int{0}, l.drain("mailer", delivery))
			require.Empty(t, l.drain("billing", ""))
		})
	}
}

func TestOnlyAStatedScopeReplaysForEveryGroup(t *testing.T) {
	t.Parallel()
	l := newLive(t, 1)
	l.finalize()
	l.push("orders", "acme", 0, 1)
	l.drain("billing", "")
	l.reject("mailer", "", "smtp is down")
	target := "/api/v1/dlq/" + l.newestDeadLetter() + "/replay"

	require.Contains(t, l.object(http.StatusBadRequest, "POST", target, `{"partition":"x"}`)["error"], "must be queue")
	require.Empty(t, l.drain("billing", ""))

	require.Equal(t, "queue", l.object(http.StatusOK, "POST", target, `{"partition":"x","scope":"queue"}`)["scope"])
	require.Equal(t, []int{0}, l.drain("billing", ""))
}

func TestAReplayForAKafkaGroupIsRefused(t *testing.T) {
	t.Parallel()
	l := newLive(t, 1)
	l.finalize()
	l.push("orders", "acme", 0, 2)
	l.reject("mailer", "", "smtp is down")
	target := "/api/v1/dlq/" + l.newestDeadLetter() + "/replay"

	const commitOverKafka = "update waggle.cursor set kafka_offset = 1, attempt_offset = -1"
	_, err := l.db.Pool().Exec(t.Context(), commitOverKafka)
	require.NoError(t, err)
	require.Contains(t, l.object(http.StatusConflict, "POST", target, "")["error"], "over Kafka")

	require.Equal(t, []int{1}, l.drain("mailer", ""))
	l.ask(http.StatusOK, "POST", target, "")
	require.Equal(t, []int{0}, l.drain("mailer", ""))
}

func TestBulkReplaySelectsDeadLetters(t *testing.T) {
	t.Parallel()
	l := newLive(t, 1)
	l.finalize()
	l.push("orders", "acme", 0, 4)
	l.reject("billing", "", "timeout")
	l.drain("billing", "")
	l.reject("mailer", "", "timeout")
	l.reject("mailer", "", "100% full")
	middle := l.object(http.StatusOK, "POST", bulkReplay, `{"queue":"orders","dryRun":true}`)["to"].(string)
	l.reject("mailer", "", "timeout")
	l.reject("mailer", "", "timeout")

	for fields, matching := range map[string]int{
		`"scope":"queue"`: 5, `"consumerGroup":"mailer"`: 4, `"consumerGroup":"none"`: 0, `"errorContains":"%"`: 1,
		`"errorContains":"\u0000"`: 0, `"to":"` + middle + `"`: 3, `"from":"` + middle + `"`: 2,
		`"from":"2999-01-01T00:00:00Z"`: 0,
	} {
		require.Equal(t, [2]int{0, matching}, l.replayMany(`"dryRun":true,`+fields), fields)
	}
	l.ask(http.StatusNotFound, "POST", bulkReplay, `{"queue":"orders"}`, "X-Queen-Tenant", stranger.String())

	const timeouts = `"consumerGroup":"mailer","errorContains":"timeout"`
	require.Equal(t, [2]int{2, 1}, l.replayMany(timeouts+`,"limit":2`))
	require.Equal(t, []int{0, 2}, l.drain("mailer", ""))
	require.Empty(t, l.drain("billing", ""))

	require.Equal(t, [2]int{1, 0}, l.replayMany(timeouts+`,"scope":"queue"`))
	require.Equal(t, []int{3}, l.drain("billing", ""))
}

func TestBulkReplayDoesNotSelectALaterFailure(t *testing.T) {
	t.Parallel()
	l := newLive(t, 1)
	l.finalize()
	l.push("orders", "acme", 0, 1)
	l.reject("mailer", "", "first")

	first := l.object(http.StatusOK, "POST", bulkReplay, `{"queue":"orders","to":"2999-01-01T00:00:00Z"}`)
	require.EqualValues(t, 1, first["replayed"])
	l.reject("mailer", "", "second")
	require.Equal(t, [2]int{0, 0}, l.replayMany(fmt.Sprintf(`"to":%q`, first["to"])))
}

func TestARefusedReplayKeepsTheDeadLetter(t *testing.T) {
	t.Parallel()
	l := newLive(t, 1)
	l.push("orders", "acme", 0, 1)
	l.reject("billing", "", "refused")
	l.reject("mailer", "", "refused")
	id := l.newestDeadLetter()
	refused := func(code, says string) {
		for target, body := range map[string]string{
			"/api/v1/dlq/" + id + "/replay": "", "/api/v1/dlq/" + id + "/replay/group": "",
			bulkReplay: `{"queue":"orders"}`,
		} {
			got := l.object(http.StatusConflict, "POST", target, body)
			require.Equal(t, code, got["code"])
			require.Contains(t, got["error"], says)
		}
		require.Equal(t, id, l.newestDeadLetter())
	}

	require.Equal(t, [2]int{0, 2}, l.replayMany(`"dryRun":true,"scope":"queue"`))
	require.Equal(t, [2]int{1, 0}, l.replayMany(`"consumerGroup":"billing"`))
	l.ask(http.StatusOK, "DELETE", "/api/v1/consumer-groups/mailer?deleteMetadata=true", "")
	refused("replay_refused", "mailer")
}

func TestPendingReplaysCountAsUnfinished(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"partition", "key", "message"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			l, delivery := newLive(t, 1), "&delivery="+mode
			l.finalize()
			l.ask(http.StatusCreated, "POST", "/api/v1/push", `{"items":[
				{"queue":"orders","partition":"acme","key":"a","transactionId":"t-0","payload":{"n":0}},
				{"queue":"orders","partition":"acme","key":"b","transactionId":"t-1","payload":{"n":1}}]}`)
			l.drain("billing", "")
			l.reject("mailer", delivery, "smtp is down")
			l.reject("mailer", delivery, "smtp is down")
			require.Equal(t, [2]int{2, 0}, l.replayMany(`"scope":"group"`))

			l.requireUnfinished("billing", 0, 0)
			l.requireUnfinished("mailer", 2, 0)
			const status = "/api/v1/status/delivery?queue=orders&group=mailer"
			asked := l.object(http.StatusOK, "GET", status+"&partition=acme&transactionId=t-1", "")
			require.EqualValues(t, 1, asked["pendingReplays"])

			// Another tenant has a queue and a group with the same names.
			foreign := []string{"X-Queen-Tenant", stranger.String()}
			l.ask(http.StatusOK, "PUT", "/api/v1/consumer-groups/mailer/queues/orders", `{}`, foreign...)
			require.EqualValues(t, 0, l.object(http.StatusOK, "GET", status, "", foreign...)["pending"])

			messages, lease := l.pop("orders", "batch=1&consumerGroup=mailer"+delivery)
			l.requireUnfinished("mailer", 2, 1)
			page := l.object(http.StatusOK, "GET", "/api/v1/consumer-groups/mailer/queues/orders/messages", "")
			require.Subset(t, page["messages"].([]any)[0], map[string]any{
				"replayed": true, "state": "leased", "leaseId": lease, "id": messages[0]["id"], "transactionId": "t-0",
				"key": "a", "lastError": "smtp is down",
			})

			l.ack("mailer", lease, "completed", messages...)
			l.requireUnfinished("mailer", 1, 0)
			l.drain("mailer", delivery)
			l.requireUnfinished("mailer", 0, 0)
		})
	}
}

// requireUnfinished checks every view of a group that has only replays left, in the only partition of "orders".
func (l *live) requireUnfinished(group string, pending, leased float64) {
	l.Helper()
	get := func(path string) map[string]any { return l.object(http.StatusOK, "GET", "/api/v1/"+path, "") }
	want := map[string]any{"pending": pending, "processing": leased}
	for _, path := range []string{"resources/queues/orders/depth?group=", "status/delivery?queue=orders&group="} {
		got := get(path + group)
		require.Subset(l, got, want, path)
		require.Subset(l, got["partitions"].([]any)[0], want, path)
	}
	require.Len(l, get("consumer-groups/" + group + "/queues/orders/messages")["messages"], int(pending))

	detail := get("consumer-groups/" + group)["orders"].(map[string]any)["partitions"].([]any)[0]
	require.Subset(l, detail, map[string]any{"offsetLag": pending, "leaseActive": leased > 0})

	listed := map[any]any{}
	for _, g := range l.ask(http.StatusOK, "GET", "/api/v1/consumer-groups", "").([]any) {
		listed[g.(map[string]any)["name"]] = g.(map[string]any)["totalLag"]
	}
	require.Equal(l, pending, listed[group])

	lags, _, err := l.db.MeasureLag(l.Context(), nil, 10)
	require.NoError(l, err)
	for i := range lags {
		require.Equal(l, lags[i].Records > 0, lags[i].Seconds > 0, "a replay has an age")
		lags[i].Seconds = 0
	}
	require.Contains(l, lags, pg.GroupLag{
		Tenant: broker.DefaultTenant, Queue: "orders", Group: group, Records: int64(pending),
	})
}
