package standbytest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const ownOutbox = `create table public.events (
	id uuid primary key, topic text not null, key text, payload jsonb not null, headers jsonb,
	state text not null default 'pending', sequence bigserial, last_error text, claim_token uuid,
	lease_expires_at timestamptz, scheduled_at timestamptz not null default now(),
	created_at timestamptz not null default now(), updated_at timestamptz not null default now());
	create index on public.events (sequence) where state in ('pending', 'processing');
	create index on public.events (scheduled_at) where state = 'pending'`

func push(queue, id, more string) string {
	return fmt.Sprintf(`{"items":[{"queue":%q,"transactionId":%q,"payload":1%s}]}`, queue, id, more)
}

// leased is a message of the group g.
type leased struct {
	TransactionID string `json:"transactionId"`
	PartitionID   string `json:"partitionId"`
	LeaseID       string `json:"leaseId"`
}

// lease pushes a message to a new queue and pops it.
func (c *cluster) lease(t *testing.T, queue, delivery string) leased {
	t.Helper()
	c.prepare(t, "POST /api/v1/push", push(queue, "m", ""))
	query := "?consumerGroup=g&subscriptionMode=all&wait=true&leaseSeconds=600&delivery=" + delivery

	var popped struct{ Messages []leased }
	require.NoError(t, json.Unmarshal([]byte(c.prepare(t, "GET /api/v1/pop/queue/"+queue+query, "")), &popped))
	require.Len(t, popped.Messages, 1)
	return popped.Messages[0]
}

func (l leased) ack(status string) string {
	const format = `{"consumerGroup":"g","transactionId":%q,"partitionId":%q,"leaseId":%q,"status":%q}`
	return fmt.Sprintf(format, l.TransactionID, l.PartitionID, l.LeaseID, status)
}

// operation returns the completing ack as an operation of a transaction.
func (l leased) operation() string {
	return strings.Replace(l.ack("completed"), "{", `{"type":"ack",`, 1)
}

func (c *cluster) testMessages(t *testing.T) {
	c.repeat(t, "push", call("POST /api/v1/push", push("plain", "a", "")), `"queued"`, `"duplicate"`)
	c.repeat(t, "delayed push", call("POST /api/v1/push", push("later", "a", `,"delayMs":600000`)),
		`"scheduled"`, `"duplicate"`)

	// A consumer takes the refusal of a repeated ack to mean that its first attempt has ended the lease.
	for _, delivery := range []string{"partition", "key", "message"} {
		done := c.lease(t, "done-"+delivery, delivery)
		c.repeat(t, "ack with "+delivery+" delivery", call("POST /api/v1/ack", done.ack("completed")),
			`"success":true`, "expired lease")
	}

	done := c.lease(t, "done-unleased", "partition")
	done.LeaseID = ""
	c.repeat(t, "ack without a lease", call("POST /api/v1/ack", done.ack("completed")),
		`"success":true`, `"noop":true`)

	transaction := func(operation string) request {
		return call("POST /api/v1/transaction", `{"operations":[`+operation+`]}`)
	}
	const pushed = `{"type":"push","queue":"atomic","transactionId":%q,"payload":1%s}`
	c.repeat(t, "transaction with a push", transaction(fmt.Sprintf(pushed, "a", "")), `"success":true`, "QDUP")
	c.repeat(t, "transaction with a delayed push", transaction(fmt.Sprintf(pushed, "b", `,"delayMs":600000`)),
		`"success":true`, "QDUP")
	c.repeat(t, "transaction with an ack", transaction(c.lease(t, "atomic-ack", "partition").operation()),
		`"success":true`, "ack_rejected")
	c.repeat(t, "transaction with a key ack", transaction(c.lease(t, "atomic-key", "key").operation()),
		`"success":true`, "200 ")

	c.prepare(t, "POST /api/v1/push", push("subscribed", "a", ""))
	subscribe := call("GET /api/v1/pop/queue/subscribed?consumerGroup=g&subscriptionMode=new", "")
	c.repeat(t, "first pop of a new group", subscribe, "204", "204")
}

func (c *cluster) testFeatures(t *testing.T) {
	const put = `{"op":"putIfAbsent","ns":"n","key":%q,"value":"stored","ttlSeconds":3600,"required":%t}`
	c.repeat(t, "conditional put", call("POST /api/v1/kv", "["+fmt.Sprintf(put, "a", false)+"]"),
		`"applied":true`, `"applied":false`)
	c.repeat(t, "required put", call("POST /api/v1/kv", "["+fmt.Sprintf(put, "b", true)+"]"),
		`"applied":true`, "kv_precondition")
	rider := `{"operations":[{"type":"push","queue":"ridden","payload":1}],"kv":[` + fmt.Sprintf(put, "c", true) + `]}`
	c.repeat(t, "put in a transaction", call("POST /api/v1/transaction", rider), `"success":true`, "kv_precondition")
	named := []string{"Waggle-Request-Id", "the-ID-of-an-applied-put"}
	call("POST /api/v1/kv", "["+fmt.Sprintf(put, "d", false)+"]", named...)(t, c.first)
	c.repeat(t, "outcome of a put", call("POST /api/v1/outcome", "", named...), `"applied":true`, `"applied":true`)
	c.repeat(t, "outcome of nothing", call("POST /api/v1/outcome", "", named[0], "the-ID-of-no-request"), "204", "204")
	c.repeat(t, "read of a key", call("GET /api/v1/kv/n/a", ""), "stored", "stored")
	c.repeat(t, "delete of a key", call("DELETE /api/v1/kv/n/a", ""), `"applied":true`, `"applied":false`)

	const timer = `[{"op":"schedule","queue":"timed","timerKey":"k","delayMs":600000,"txn":"a","payload":"e30="}]`
	c.repeat(t, "timer", call("POST /api/v1/timers", timer), `"scheduled"`, `"rescheduled"`)
	c.repeat(t, "cancel of a timer", call("DELETE /api/v1/timers/timed/k", ""), `"cancelled"`, `"absent"`)

	c.repeat(t, "schedule", call("PUT /api/v1/schedules/s", `{"cron":"@yearly","queue":"ticks","payload":1}`),
		"200 ", "200 ")
	c.repeat(t, "delete of a schedule", call("DELETE /api/v1/schedules/s", ""), "true", "false")

	const query = `{"name":"q","source_queue":"in","sink_queue":"out","config_hash":"v1"}`
	c.repeat(t, "stream query", call("POST /streams/v1/queries", query), "200 ", "200 ")

	c.repeat(t, "webhook", call("POST /inbox/hooks", "{}", "Idempotency-Key", "a"), `"stored"`, `"duplicate"`)

	c.repeat(t, "retry in the built-in outbox", call("POST /api/v1/system/outboxes/waggle/retry", ""),
		`"retried":0`, `"retried":0`)
	c.repeat(t, "retry in an application's outbox", call("POST /api/v1/system/outboxes/shop/retry", ""),
		`"retried":0`, `"retried":0`)

	replay := func(fields string) request {
		const id = "0b8f6a52-6f0c-4c4e-9a55-0d2f1f0c7a11"
		return call("POST /api/v1/system/outboxes/shop/replay", `{"topic":"t","replayId":"`+id+`"`+fields+`}`)
	}
	c.repeat(t, "outbox replay", replay(""), `"replayed":0`, `"replayed":0`)
	c.repeat(t, "later part of an outbox replay", replay(`,"cursor":"1:2"`), `"replayed":0`, `"replayed":0`)
}

func (c *cluster) testAdministration(t *testing.T) {
	c.repeat(t, "configure", call("POST /api/v1/configure", `{"queue":"set","options":{"leaseTime":7}}`),
		"200 ", "200 ")

	const group = "/api/v1/consumer-groups/g/queues/managed"
	c.lease(t, "managed", "partition")
	c.repeat(t, "group settings", call("PUT "+group, `{"paused":true}`), "200 ", "200 ")
	c.repeat(t, "seek", call("POST "+group+"/seek", `{"toEnd":true}`), "200 ", "200 ")
	c.repeat(t, "purge", call("POST /api/v1/purge", `{"queue":"managed"}`), "200 ", "200 ")
	c.repeat(t, "delete of a group", call("DELETE "+group, ""), "200 ", "200 ")
	c.repeat(t, "delete of a queue", call("DELETE /api/v1/resources/queues/managed", ""), "200 ", "200 ")
	c.repeat(t, "delete of a deleted queue's group", call("DELETE "+group, ""), "200 ", "200 ")

	deadLetter := func(queue string) string {
		message := c.lease(t, queue, "partition")
		c.prepare(t, "POST /api/v1/ack", message.ack("dlq"))
		return "/api/v1/messages/" + message.PartitionID + "/" + message.TransactionID
	}
	c.repeat(t, "replay of a dead letter", call("POST "+deadLetter("replayed")+"/retry", ""), "200 ", "404 ")
	c.repeat(t, "delete of a dead letter", call("DELETE "+deadLetter("discarded"), ""), "200 ", "404 ")
	deadLetter("bulk")
	c.repeat(t, "bulk replay", call("POST /api/v1/dlq/replay", `{"queue":"bulk"}`), "200 ", "200 ")

	c.repeat(t, "cluster-wide switch", call("POST /api/v1/system/maintenance/pop", `{"enabled":false}`), "200 ", "200 ")
}
