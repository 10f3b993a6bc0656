package sizelimit_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// site is a broker process with every protocol. Each subtest fills a queue of its own.
type site struct {
	*testing.T
	member *testkit.Member
	client *client.Client
	queue  string
}

func TestEveryWriterAtAFullQueue(t *testing.T) {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	database := pgtest.New(t, pgtest.Finalized()).URL
	m := testkit.NewMember(t, "a", database, "WAGGLE_SPOOL_DIR="+t.TempDir(),
		testkit.ConnectorsFile(t, "sources: {hook: {type: http, queue: spool, idempotencyKeyPath: $.id}}"))
	m.EnableKafka(t)
	m.EnableSQS(t)
	m.Restart(t)
	c := testkit.NewClient(t, m.URL)

	t.Run("together", func(t *testing.T) {
		for name, run := range map[string]func(site){
			"push": site.pushes, "bundle": site.bundles, "timer": site.timers, "kafka": site.kafka, "sqs": site.sqs,
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				run(site{t, m, c, name})
			})
		}
	})
	t.Run("spool", func(t *testing.T) { site{t, m, c, "spool"}.spool() })
}

func (s site) item() client.Item { return client.Item{Queue: s.queue, Payload: []byte("1")} }

func (s site) post(path, format string, args ...any) string {
	return testkit.Call(s, http.MethodPost, s.member.URL+path, fmt.Sprintf(format, args...)).Body
}

func (s site) limit(bytes int) {
	_, err := s.client.Configure(s.Context(), client.Configuration{Queue: s.queue, Options: rejectAt(bytes)})
	require.NoError(s, err)
}

func (s site) await(what string, holds func(client.QueueSize) bool) {
	testkit.Eventually(s, what, func() bool {
		size, err := s.client.QueueSize(s.Context(), s.queue)
		return err == nil && holds(size)
	})
}

// fill leaves the queue full with two messages.
func (s site) fill() {
	_, err := s.client.Push(s.Context(), []client.Item{s.item(), s.item()})
	require.NoError(s, err)
	s.limit(1)
	s.await("the queue is full", func(size client.QueueSize) bool { return size.Full })
}

func (s site) pop() *client.PopAnswer {
	answer, err := s.client.Pop(s.Context(), client.PopRequest{Queue: s.queue, Batch: 1, Wait: true})
	require.NoError(s, err)
	return answer
}

func (s site) pushes() {
	s.fill()
	require.Regexp(s, `"cause":"queue_full".*"status":"queued"`,
		s.post("/api/v1/push", `{"items":[{"queue":"push","payload":1},{"queue":"other","payload":1}]}`))

	keyed, delayed := s.item(), s.item()
	keyed.Key, delayed.Delay = "k", time.Hour
	for _, item := range []client.Item{s.item(), keyed, delayed} {
		_, err := s.client.Push(s.Context(), []client.Item{item})
		require.ErrorIs(s, err, client.ErrQueueFull)
		_, err = s.client.Transact(s.Context(), client.Transaction{Push: []client.Item{item}})
		require.ErrorIs(s, err, client.ErrQueueFull)
	}

	shell := testkit.Shell{T: s.T, URL: s.member.URL, Dir: s.TempDir()}
	require.Contains(s, shell.Run(0, "", "why push"), "queue_full: queue push stores")
	require.Contains(s, shell.Run(0, "", "queue list"), " B of 1 B")
	require.Contains(s, shell.Run(1, "", "doctor"), "queue-full")
	require.Contains(s, shell.Run(0, "", "queue configure push tombstoneSeconds=5"), "tombstoneSeconds has no")
	page := testkit.Call(s, http.MethodGet, s.member.URL+"/ui/queue?queue=push", "").Body
	require.Regexp(s, `(?s)tombstoneSeconds has no effect.*full: sends fail`, page)
}

func (s site) bundles() {
	s.fill()
	dead := s.pop().Completed()[0]
	dead.Status = client.DeadLetter
	_, err := s.client.Ack(s.Context(), "", dead)
	require.NoError(s, err)
	retry := "/api/v1/messages/" + dead.PartitionID + "/" + dead.TransactionID + "/retry"
	require.Regexp(s, `"reason":"queue_full".*"dlqRowRemoved":false`, s.post(retry, `{"scope":"queue"}`))
	bulk := fmt.Sprintf(`{"queue":%q,"scope":"queue"}`, s.queue)
	for path, body := range map[string]string{retry: `{"scope":"queue"}`, "/api/v1/dlq/replay": bulk} {
		response := testkit.Call(s, http.MethodPost, s.member.URL+path, body)
		require.Equal(s, http.StatusConflict, response.Status)
		require.Contains(s, response.Body, `"code":"queue_full"`)
	}

	var query struct {
		ID string `json:"query_id"`
	}
	registered := s.post("/streams/v1/queries", `{"name":"n","source_queue":"bundle","config_hash":"1"}`)
	require.NoError(s, json.Unmarshal([]byte(registered), &query))
	const cycle = `{"query_id":%q,"partition_id":%q,"consumer_group":"g","push_items":[{"queue":"bundle","payload":1}]}`
	require.Contains(s, s.post("/streams/v1/cycle", cycle, query.ID, dead.PartitionID), `"reason":"queue_full"`)

	delayed := s.item()
	delayed.Delay = time.Hour
	followUp := client.Transaction{Ack: s.pop().Completed(), Push: []client.Item{s.item(), delayed}}
	_, err = s.client.Transact(s.Context(), followUp)
	require.NoError(s, err, "a consumer of the queue")
}

func (s site) timers() {
	s.fill()
	const held = 1250 // more than a batch
	var operations []client.TimerOp
	for i := range held {
		item := client.Item{Queue: s.queue, Payload: fmt.Append(nil, i)}
		operations = append(operations, client.TimerAfter(fmt.Sprint(i), 0, item))
	}
	operations = append(operations, client.TimerAfter("last", 0, client.Item{Queue: "behind", Payload: []byte("1")}))
	for batch := range slices.Chunk(operations, 250) {
		_, err := s.client.Timers(s.Context(), batch...)
		require.NoError(s, err)
	}
	_, err := s.client.PutSchedule(s.Context(), client.Schedule{Name: "tick", Cron: "@every 1s", Queue: s.queue})
	require.NoError(s, err)

	testkit.ReceiveMessages(s, s.client, "behind", 1)
	testkit.Eventually(s, "a tick waits", func() bool {
		schedule, err := s.client.Schedule(s.Context(), "tick")
		return err == nil && !schedule.LastAt.IsZero()
	})
	_, err = s.client.DeleteSchedule(s.Context(), "tick")
	require.NoError(s, err)
	testkit.ReceiveMessages(s, s.client, s.queue, 2)
	require.EqualValues(s, 1, s.member.Metric(s, `waggle_timer_events_total{event="fired"}`))

	s.limit(1e9)
	s.await("timers and ticks fire", func(size client.QueueSize) bool { return size.Messages > 2+held })
	fired, err := s.client.Pop(s.Context(), client.PopRequest{Queue: s.queue, Batch: held, Wait: true})
	require.NoError(s, err)
	for i, message := range fired.Messages {
		require.Equal(s, fmt.Sprint(i), string(message.Data))
	}
	require.Zero(s, s.member.Metric(s, `waggle_timer_events_total{event="failed"}`))
}

func (s site) kafka() {
	s.limit(0)
	connect := func(more ...kgo.Opt) *kgo.Client {
		more = append(more, kgo.SeedBrokers(s.member.KafkaAddress()), kgo.DefaultProduceTopic(s.queue))
		c, err := kgo.NewClient(more...)
		require.NoError(s, err)
		s.Cleanup(c.Close)
		return c
	}
	produce := func(c *kgo.Client) error { return c.ProduceSync(s.Context(), kgo.KeyStringRecord("k", "1")).FirstErr() }
	plain, transactional := connect(), connect(kgo.TransactionalID("t"))
	require.NoError(s, produce(plain))
	require.NoError(s, transactional.BeginTransaction())
	require.NoError(s, produce(transactional))

	s.fill()
	require.NoError(s, transactional.EndTransaction(s.Context(), kgo.TryCommit))
	require.NoError(s, transactional.BeginTransaction())
	require.ErrorIs(s, produce(transactional), kerr.PolicyViolation)
	require.NoError(s, transactional.EndTransaction(s.Context(), kgo.TryAbort))
	require.ErrorIs(s, produce(plain), kerr.PolicyViolation)

	alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: s.queue,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "cleanup.policy", Value: new("compact")}},
	}}
	altered, err := alter.RequestWith(s.Context(), plain)
	require.NoError(s, err)
	require.Equal(s, kerr.InvalidConfig.Code, altered.Resources[0].ErrorCode, "the limit needs retention")

	s.limit(1e9)
	require.NoError(s, produce(plain))
	s.await("all that was accepted is stored", func(size client.QueueSize) bool { return size.Messages == 5 })
}

func (s site) sqs() {
	c := sqstest.NewClient(s, s.member.SQSURL())
	create := func(name string, attributes map[string]string) *string {
		created, err := c.CreateQueue(s.Context(), &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
		require.NoError(s, err)
		return created.QueueUrl
	}
	full, fifo := create(s.queue, nil), create("q.fifo", map[string]string{"FifoQueue": "true"})
	source := create("source", map[string]string{
		"VisibilityTimeout": "0",
		"RedrivePolicy":     `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:sqs","maxReceiveCount":1}`,
	})
	s.fill()
	site{s.T, s.member, s.client, "q.fifo"}.fill()

	for _, send := range []*sqs.SendMessageInput{
		{QueueUrl: full},
		{QueueUrl: full, DelaySeconds: 9},
		{QueueUrl: fifo, MessageGroupId: new("g"), MessageDeduplicationId: new("d")},
	} {
		send.MessageBody = new("1")
		_, err := c.SendMessage(s.Context(), send)
		require.Regexp(s, "OverLimit.*queue_full", err)
	}

	_, err := c.SendMessage(s.Context(), &sqs.SendMessageInput{QueueUrl: source, MessageBody: new("1")})
	require.NoError(s, err)
	for range 3 {
		got, err := c.ReceiveMessage(s.Context(), &sqs.ReceiveMessageInput{QueueUrl: source, WaitTimeSeconds: 20})
		require.NoError(s, err)
		require.Len(s, got.Messages, 1, "it stays in its queue")
	}
}

func (s site) spool() {
	s.fill()
	const push, hook = `{"items":[{"queue":"spool","payload":1}]}`, "/inbox/hook"
	require.Contains(s, s.post("/api/v1/push", push), "queue_full")
	require.Contains(s, s.post(hook, `{"id":"1"}`), "queue_full")

	require.NoError(s, s.client.Admin().SetPushMaintenance(s.Context(), true))
	require.Contains(s, s.post("/api/v1/push", push), "buffered")
	require.Contains(s, s.post(hook, `{"id":"2"}`), "buffered")
	require.NoError(s, s.client.Admin().SetPushMaintenance(s.Context(), false))
	s.await("both are stored", func(size client.QueueSize) bool { return size.Messages == 4 })
}
