package jobtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// marker is in every argument, error, progress report and result that must be encrypted.
const marker = "card-4242-4242"

// vault is a broker on a database whose tables a test searches.
type vault struct {
	*testing.T
	database string
	conn     *pgx.Conn
	broker   *testkit.Member
	client   *client.Client
}

func newVault(t *testing.T, settings ...string) *vault {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	v := &vault{T: t, database: database, conn: testkit.ConnectTo(t, database)}
	return v.peer("first", settings...)
}

// peer starts another broker.
func (v *vault) peer(name string, settings ...string) *vault {
	other := *v
	other.broker = testkit.NewMember(v, name, v.database, append(settings, "WAGGLE_LOG_LEVEL=debug")...)
	other.broker.Launch(v)
	other.broker.AwaitListening(v)
	other.client = testkit.NewClient(v, other.broker.URL)
	return &other
}

// keysFile returns the setting for keys that are named by their hex digits. The first encrypts.
func keysFile(t *testing.T, digits ...string) string {
	var text strings.Builder
	for _, digit := range digits {
		text.WriteString(digit + " " + strings.Repeat(digit, 64) + "\n")
	}

	file := filepath.Join(t.TempDir(), "keys")
	require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o600))
	return "WAGGLE_ENCRYPTION_KEYS_FILE=" + file
}

func (v *vault) call(method, path, format string, args ...any) string {
	v.Helper()
	response := testkit.Call(v, method, v.broker.URL+"/api/v1/"+path, fmt.Sprintf(format, args...))
	require.Less(v, response.Status, http.StatusMultipleChoices, "%s: %s", path, response.Body)
	return response.Body
}

func (v *vault) encrypt(queue string) {
	v.call("POST", "configure", `{"queue":%q,"options":{"encryptionEnabled":true,"retryLimit":1}}`, queue)
}

func (v *vault) push(queue, id, payload string) {
	v.call("POST", "push", `{"items":[{"queue":%q,"transactionId":%q,"payload":%q}]}`, queue, id, payload)
}

// pop takes one message for the group that is named after the mode.
func (v *vault) pop(queue string, mode client.DeliveryMode) client.Ack {
	v.Helper()
	const path = "pop/queue/%s?consumerGroup=%s&delivery=%[2]s&subscriptionMode=all&batch=1&wait=true"
	var popped struct{ Messages []client.Ack }
	require.NoError(v, json.Unmarshal([]byte(v.call("GET", fmt.Sprintf(path, queue, mode), "")), &popped))
	return popped.Messages[0]
}

func (v *vault) reject(group string, ack client.Ack, status client.AckStatus, text string) {
	v.Helper()
	ack.Status, ack.Error, ack.DelayMs = status, text, new(int64(0))
	result, err := v.client.Ack(v.Context(), group, ack)
	require.NoError(v, err)
	require.True(v, result.Success, result.Error)
}

// bury makes a dead letter for the group message.
func (v *vault) bury(queue, text string) {
	v.Helper()
	v.push(queue, text[:min(len(text), 5)]+fmt.Sprint(time.Now().UnixNano()), "1")
	v.reject("message", v.pop(queue, client.PerMessage), client.DeadLetter, text)
}

func (v *vault) replay(request client.ReplayManyRequest) client.ReplayCounts {
	v.Helper()
	counts, err := v.client.ReplayDeadLetters(v.Context(), request)
	require.NoError(v, err)
	return counts
}

// shows expects the text in the response to each path.
func (v *vault) shows(text string, paths ...string) {
	v.Helper()
	for _, path := range paths {
		assert.Contains(v, v.call("GET", path, ""), text, path)
	}
}

// tablesWith returns the tables that hold the text in any column.
func (v *vault) tablesWith(text string) (found []string) {
	rows, err := v.conn.Query(v.Context(), "select tablename::text from pg_tables where schemaname = 'waggle'")
	require.NoError(v, err)
	tables, err := pgx.CollectRows(rows, pgx.RowTo[string])
	require.NoError(v, err)

	for _, table := range tables {
		const search = `select exists (select from waggle.%q r
			where strpos(r::text, $1) > 0 or strpos(r::text, $2) > 0)`
		var holds bool
		row := v.conn.QueryRow(v.Context(), fmt.Sprintf(search, table), text, fmt.Sprintf("%x", text))
		require.NoError(v, row.Scan(&holds))
		if holds {
			found = append(found, table)
		}
	}
	return found
}

func (v *vault) keepsSecret(when string) {
	v.Helper()
	assert.Empty(v, v.tablesWith(marker), when)
	assert.False(v, strings.Contains(v.broker.Log.String(), marker), "the log has the marker %s", when)
}

func TestErrorsAreEncryptedInEveryDeliveryMode(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	for _, mode := range []client.DeliveryMode{client.PerPartition, client.PerKey, client.PerMessage} {
		queue, group := "q-"+string(mode), string(mode)
		open := "consumer-groups/" + group + "/queues/" + queue + "/messages"
		v.encrypt(queue)
		v.push(queue, "t", marker)

		ack := v.pop(queue, mode)
		inGroups := "status/message?id=t&partitionId=" + ack.PartitionID
		v.reject(group, ack, client.AckFailed, "first "+marker)
		v.keepsSecret("after a failure in " + queue)

		// Without an error of its own, an open message's dead letter takes the last one.
		last, shown := "last "+marker, "last "+marker
		if mode != client.PerPartition {
			last, shown = "", "first "+marker
			v.shows(shown, open, inGroups)
		}
		v.reject(group, v.pop(queue, mode), client.AckFailed, last)
		v.keepsSecret("with a dead letter in " + queue)
		v.shows(shown, inGroups, "dlq?queue="+queue, "messages/"+ack.PartitionID+"/t", "status",
			"status/delivery?queue="+queue+"&group="+group)

		require.Equal(t, 1, v.replay(client.ReplayManyRequest{Queue: queue, ErrorContains: shown}).Replayed)
		ack = v.pop(queue, mode)
		v.keepsSecret("during a replay in " + queue)
		if mode != client.PerPartition {
			v.shows(shown, open)
		}

		v.reject(group, ack, client.DeadLetter, "again "+marker)
		v.push(queue, "u", marker)
		ack = v.pop(queue, mode)
		ack.Status, ack.Error = client.DeadLetter, "transaction "+marker
		_, err := v.client.Transact(t.Context(), client.Transaction{Group: group, Ack: []client.Ack{ack}})
		require.NoError(t, err)
		v.keepsSecret("after a replay and a transaction in " + queue)
		v.shows("again "+marker, "dlq?queue="+queue)
		v.shows("transaction "+marker, "dlq?queue="+queue)
	}
}

func TestWhatTheHandlerOfATaskReportsIsEncrypted(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	const queue, value = "shop.normal", `"` + marker + `"`
	const job = `{"queue":"shop.normal","headers":{"waggle-task":"pay"},"payload":` + value + `}`
	v.call("POST", "tasks/declare", `{"app":"shop"}`)
	v.encrypt(queue)
	v.call("POST", "flows", `{"id":"f","stages":[{"jobs":[%s]},{"jobs":[%[1]s]},{"jobs":[%[1]s]}]}`, job)

	run := testkit.NextJobRun(t, v.client, queue)
	run.Step("charge", value)
	v.reject("tasks", run.Message.Ack(), client.AckFailed, "retry "+marker)
	run = testkit.NextJobRun(t, v.client, queue)
	v.call("POST", "lease/"+run.Message.LeaseID+"/extend", `{"progress":[{"partitionId":%q,"offset":%d,"value":%s}]}`,
		run.Message.PartitionID, run.Message.Offset, value)
	v.keepsSecret("while a job runs again")
	v.shows("retry "+marker, "tasks/jobs?app=shop", "flows/f")

	run.Suspend(stepinfo.KindSignal, "paid", time.Hour)
	v.keepsSecret("while a job is suspended")
	v.call("POST", "tasks/signal", `{"app":"shop","name":"paid","value":%s}`, value)
	ack := testkit.NextJobRun(t, v.client, queue).Message.Ack()
	ack.Result = new(json.RawMessage(value))
	_, err := v.client.Ack(t.Context(), "tasks", ack)
	require.NoError(t, err)

	long := "fatal " + marker + strings.Repeat(".", 5000) + marker + " at the end"
	v.reject("tasks", testkit.NextJobRun(t, v.client, queue).Message.Ack(), client.DeadLetter, long)
	flow, err := v.client.AwaitFlow(t.Context(), "f", testkit.Timeout)
	require.NoError(t, err)
	require.Equal(t, client.FlowFailed, flow.State)
	v.keepsSecret("after a flow has failed")
	v.shows(long[:1000], "tasks/jobs?app=shop", "flows/f/jobs?stage=1")
	v.shows(long, "dlq?queue="+queue)

	selection := client.ReplayManyRequest{Queue: queue, Task: "pay", ErrorContains: "other"}
	require.Zero(t, v.replay(selection).Replayed)
	selection.ErrorContains = "at the end"
	require.Equal(t, 1, v.replay(selection).Replayed)
}

func TestClearAndEncryptedErrorsAreGroupedAndFilteredTogether(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	v.bury("q", "declined")
	require.Contains(t, v.tablesWith("declined"), "dead_letter", "the search finds clear text")
	for i := range 10 { // each is more frequent than the clear error
		v.bury("other", fmt.Sprint("noise ", i))
		v.bury("other", fmt.Sprint("noise ", i))
	}
	v.encrypt("q")
	v.bury("q", "declined")
	v.bury("q", "expired")

	rotated := v.peer("rotated", keysFile(t, "b", "a"))
	rotated.bury("q", "declined")
	rotated.shows(`{"error":"declined","count":3}`, "status")
	search := client.DeadLetterSearch{Queue: "q", Contains: "clin"}
	found, err := rotated.client.Admin().SearchDeadLetters(t.Context(), search)
	require.NoError(t, err)
	assert.Len(t, found.Messages, 3)

	// The first broker lacks the key of the last one.
	selection := client.ReplayManyRequest{Queue: "q", ErrorContains: "clin", DryRun: true}
	counts := v.replay(selection)
	assert.Equal(t, []int{2, 1}, []int{counts.Remaining, counts.Unreadable})
	v.shows(`does not have the encryption key \"b\"`, "dlq?queue=q", "status/delivery?queue=q&group=message")

	selection.DryRun, selection.Limit = false, 2
	counts = rotated.replay(selection)
	assert.Equal(t, []int{2, 1}, []int{counts.Replayed, counts.Remaining})
	letters, err := rotated.client.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "q"})
	require.NoError(t, err)
	require.Len(t, letters, 2)
	stored := []string{letters[0].Error, letters[1].Error}
	assert.Equal(t, []string{"declined", "expired"}, stored, "the oldest go first")
}

func TestABrokerWithoutAKeyStoresNoErrorOfAnEncryptedQueue(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	keyless := v.peer("keyless")
	v.encrypt("q")
	v.push("q", "t", marker)

	keyless.reject("message", v.pop("q", client.PerMessage), client.AckFailed, marker)
	keyless.keepsSecret("after a failure")
	v.shows("had no encryption key", "consumer-groups/message/queues/q/messages")
}

func TestTheDataOfTracesIsEncrypted(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	v.encrypt("q")
	v.push("q", "t", "1")
	partition := v.pop("q", client.PerMessage).PartitionID
	const format = `{"partitionId":%q,"transactionId":"t","traceNames":["n"],"data":{"card":%q}}`
	trace := fmt.Sprintf(format, partition, marker)
	v.call("POST", "traces", "%s", trace)
	v.shows(`"data":{"card":"`+marker+`"}`, "traces/"+partition+"/t", "traces/by-name/n")

	keyless := v.peer("keyless")
	keyless.shows(`does not have the encryption key \"a\"`, "traces/by-name/n")
	refused := testkit.Call(t, "POST", keyless.broker.URL+"/api/v1/traces", trace)
	assert.Contains(t, refused.Body, "encryption")
	v.keepsSecret("with a trace")
}

func TestAReplayByEncryptedErrorPassesWhatItsGroupCannotReceive(t *testing.T) {
	v := newVault(t, keysFile(t, "a"))
	v.encrypt("q")
	v.bury("q", "declined first")
	v.bury("q", "declined later")
	const many = `
		insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id, transaction_id,
			payload, error, retry_count, pushed_at, failed_at)
		select queue_id, partition_id, 'deleted', n, message_id, n, '1', error, 0, pushed_at,
			failed_at - interval '1 hour'
		from waggle.dead_letter, generate_series(1, 2500) n where record_offset = 0`
	_, err := v.conn.Exec(t.Context(), many)
	require.NoError(t, err)

	selection := client.ReplayManyRequest{Queue: "q", ErrorContains: "declined"}
	counts, err := v.client.ReplayDeadLetters(t.Context(), selection)
	require.ErrorContains(t, err, `group "deleted"`)
	assert.Equal(t, []int{2, 2500}, []int{counts.Replayed, counts.Remaining})
}

func TestConnectorsOfEncryptedQueuesStoreAndLogNoPayload(t *testing.T) {
	const file = `
sources:
  skipping: {type: http, queue: q, transform: {expression: '$error($)', onError: skip}}
  rejecting: {type: http, queue: rejected, transform: {expression: '$error($)', onError: dead}}
destinations:
  secret: {type: http, queue: q, baseUrl: 'http://%s', transform: {expression: '$error($)', onError: dead}}
  open: {type: http, queue: clear, baseUrl: 'http://%[1]s', transform: {expression: '$error($)', onError: dead}}
`
	v := newVault(t, keysFile(t, "a"), testkit.ConnectorsFile(t, file, testkit.FreeAddress(t)),
		"WAGGLE_ALERT_QUEUE=alerts", "WAGGLE_ALERT_AFTER=1s")
	v.encrypt("q")
	v.encrypt("rejected")
	for _, source := range []string{"skipping", "rejecting"} {
		status := testkit.PostInbound(t, v.broker.URL+"/inbox/"+source, `"`+marker+`"`, "Idempotency-Key", "1")
		require.Equal(t, http.StatusAccepted, status)
	}
	testkit.AwaitSQL(t, v.conn, "(select count(*) = 2 from waggle.dead_letter)")
	v.push("clear", "t", "harmless")

	testkit.AwaitSQL(t, v.conn, "exists (select from waggle.setting where value::text like '%harmless%')")
	v.broker.Log.Await(t, "harmless")
	v.keepsSecret("after transforms have failed")
	v.shows(marker, "cluster/connectors")
	v.shows("the transform failed", "dlq?queue=q", "dlq?queue=rejected")
}
