package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// plainHTTP calls a broker of any release, which the SDK does not.
type plainHTTP struct {
	t      *testing.T
	broker *testkit.Member
}

func (h plainHTTP) call(method, path, format string, args ...any) string {
	h.t.Helper()
	response := testkit.Call(h.t, method, h.broker.URL+"/api/v1/"+path, fmt.Sprintf(format, args...))
	require.Less(h.t, response.Status, http.StatusMultipleChoices, "%s: %s", path, response.Body)
	return response.Body
}

type plainMessage struct {
	TransactionID, PartitionID, LeaseID string
	Data                                json.RawMessage
}

func (h plainHTTP) pop(path string) []plainMessage {
	h.t.Helper()
	var popped struct{ Messages []plainMessage }
	require.NoError(h.t, json.Unmarshal([]byte(h.call("GET", "pop/queue/"+path+"&wait=true", "")), &popped))
	return popped.Messages
}

func (h plainHTTP) ack(group string, m plainMessage, status string) {
	h.t.Helper()
	const body = `{"consumerGroup":%q,"transactionId":%q,"partitionId":%q,"leaseId":%q,"status":%q,"error":"é"}`
	require.Contains(h.t, h.call("POST", "ack", body, group, m.TransactionID, m.PartitionID, m.LeaseID, status),
		`"success":true`)
}

// data has the old release store messages, a dead letter, a timer and a flow, as far as it has them. It then stops, and
// one start of this build must find all of that.
func (u upgrade) data(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	h := plainHTTP{t: t, broker: u.start(t, database.URL, 1)[0]}
	checks := []func(){h.messages(u, database.URL)}
	if u.step >= migration.KVTimers {
		checks = append(checks, h.timer(database.URL))
	}
	if u.step >= migration.JobEndings {
		checks = append(checks, h.flow())
	}

	replace(t, h.broker, testkit.Program(t))
	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "check").code)
	for _, check := range checks {
		check()
	}
}

// messages leaves a completed message and a dead letter, and two more. The last is in the release's last record format.
func (h plainHTTP) messages(u upgrade, database string) (check func()) {
	push := func(number int) string {
		const body = `{"items":[{"queue":"q","partition":"p","transactionId":"%d","payload":{"é":%[1]d}}]}`
		return h.call("POST", "push", body, number)
	}
	push(1)
	push(2)
	push(3)
	if u.release.RecordKnows > 1 {
		moved := migrate(h.t, u.old, database, "queue", "up", "q", "--target-version",
			fmt.Sprint(u.release.RecordKnows))
		require.Zero(h.t, moved.code, moved.stderr)
	}
	push(4)

	const group = "q?consumerGroup=g&subscriptionMode=all&batch="
	h.ack("g", h.pop(group + "1")[0], "completed")
	h.ack("g", h.pop(group + "1")[0], "dlq")

	return func() {
		require.Contains(h.t, push(1), `"duplicate"`)
		rest := h.pop(group + "10")
		require.Len(h.t, rest, 2)
		require.JSONEq(h.t, `{"é":3}`, string(rest[0].Data))
		require.JSONEq(h.t, `{"é":4}`, string(rest[1].Data))
		require.Len(h.t, h.pop("q?consumerGroup=other&subscriptionMode=all&batch=10"), 4)

		var letters struct {
			Messages []struct {
				ErrorMessage string
				Data         json.RawMessage
			}
		}
		require.NoError(h.t, json.Unmarshal([]byte(h.call("GET", "dlq?queue=q", "")), &letters))
		require.Len(h.t, letters.Messages, 1)
		require.Equal(h.t, "é", letters.Messages[0].ErrorMessage)
		require.JSONEq(h.t, `{"é":2}`, string(letters.Messages[0].Data))
	}
}

func (h plainHTTP) timer(database string) (check func()) {
	h.call("POST", "timers",
		`[{"op":"schedule","queue":"later","timerKey":"k","delayMs":3600000,"txn":"t","payload":"e30="}]`)
	h.call("POST", "kv", `[{"op":"put","ns":"n","key":"k","value":"kept","forever":true}]`)

	return func() {
		require.Contains(h.t, h.call("GET", "kv/n/k", ""), "kept")
		testkit.RunSQL(h.t, testkit.ConnectTo(h.t, database), "update waggle.timer set due_at = now()")
		fired := testkit.FiredMessages(h.t, testkit.NewClient(h.t, h.broker.URL), "later")
		require.Len(h.t, fired, 1)
		require.Equal(h.t, "t", fired[0].TransactionID)
	}
}

// flow leaves one whose second stage has yet to start.
func (h plainHTTP) flow() (check func()) {
	const stage = `{"jobs":[{"queue":"shop.normal","headers":{"waggle-task":"resize"},"payload":{}}]}`
	h.call("POST", "tasks/declare", `{"app":"shop"}`)
	h.call("POST", "flows", `{"id":"album","stages":[%s,%[1]s]}`, stage)

	return func() {
		for range 2 {
			h.ack("tasks", h.pop("shop.normal?consumerGroup=tasks&delivery=key")[0], "completed")
		}
		testkit.Eventually(h.t, "the flow completes", func() bool {
			var flow struct{ State string }
			require.NoError(h.t, json.Unmarshal([]byte(h.call("GET", "flows/album", "")), &flow))
			return flow.State == "completed"
		})
	}
}

// outsideWindow checks that neither build starts beside the other, and that each says why.
func (u upgrade) outsideWindow(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	old := u.start(t, database.URL, 1)[0]
	before := statusOf(t, u.old, database.URL).Database

	hasty := testkit.NewMember(t, "hasty", database.URL)
	hasty.Launch(t)
	require.Equal(t, exitGate, hasty.ExitCode(t, testkit.Timeout), hasty.Log)
	require.Regexp(t, schema.CodeOutsideWindow+".*"+old.Name+".*first upgrade them to", hasty.Log.Tail(1))
	require.Equal(t, before, statusOf(t, u.old, database.URL).Database)
	require.Contains(t, pushPayload(t, old, "1").Body, `"queued"`)

	replace(t, old, testkit.Program(t))
	u.refused(t, database.URL)
}

// spoolInOutage starts this build while the database is away, which it then finds older than it needs.
func (u upgrade) spoolInOutage(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	proxy := pgtest.NewProxy(t, database.URL)
	m := u.start(t, proxy.URL(), 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
	require.Contains(t, pushPayload(t, m, "1").Body, `"queued"`)
	terminate(t, m)
	proxy.Redirect(t, "postgres://"+testkit.FreeAddress(t))

	m.Build = testkit.Program(t)
	m.Launch(t)
	m.Log.Await(t, spoolOnlyLog)
	require.Contains(t, pushPayload(t, m, "2").Body, `"buffered"`)

	proxy.Redirect(t, database.URL)
	m.AwaitListening(t)
	awaitReplay(t, testkit.Cluster{m})
	stored := testkit.FiredMessages(t, testkit.NewClient(t, m.URL), "q")
	require.Equal(t, []string{"1", "2"}, testkit.PayloadsByKey(stored)[""])
}
