package groupstats_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/groupstats"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// work is how long some handlers take at least.
const work = 30 * time.Millisecond

// site pops from its first broker and acks on its second.
type site struct {
	*testing.T
	brokers       testkit.Cluster
	popper, acker *client.Client
	queue         string
}

func TestEveryWayToConsumeIsCounted(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	var brokers testkit.Cluster
	for _, name := range []string{"a", "b"} {
		m := testkit.NewMember(t, name, database, "METRICS_FLUSH_MS=1s")
		m.EnableKafka(t)
		m.EnableSQS(t)
		m.Launch(t)
		m.AwaitListening(t)
		brokers = append(brokers, m)
	}

	// Another tenant has a topic and a group with the names that the Kafka case uses.
	conn := testkit.Connections(t, database, 1)[0]
	foreign := featuretest.Open(t, database, nil).Env.Broker
	_, err := foreign.ConfigureGroup(t.Context(),
		broker.ConfigureGroupRequest{Tenant: uuid.New(), Queue: "kafka", Group: "g"})
	require.NoError(t, err)
	var foreignID int64
	const markTopic = `update waggle.queue set options = options || '{"kafka":true}' returning id`
	require.NoError(t, conn.QueryRow(t.Context(), markTopic).Scan(&foreignID))

	cases := map[string]func(site){
		"partition": func(s site) { s.everyOutcome(client.PerPartition) },
		"key":       func(s site) { s.everyOutcome(client.PerKey) },
		"message":   func(s site) { s.everyOutcome(client.PerMessage) },
		"batch":     site.batch, "sqs": site.sqs, "kafka": site.kafka, "waiting": site.waiting,
	}
	popper, acker := testkit.NewClient(t, brokers[0].URL), testkit.NewClient(t, brokers[1].URL)
	var running sync.WaitGroup
	for name, test := range cases {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(site{t, brokers, popper, acker, name}) }) })
	}
	running.Wait()

	var leaked int
	const countWorkers = "select count(*) from waggle.group_worker where queue_id = $1"
	require.NoError(t, conn.QueryRow(t.Context(), countWorkers, foreignID).Scan(&leaked))
	require.Zero(t, leaked)
}

// expect waits for the counts. The longest duration is at least the wanted one.
func (s site) expect(group string, want groupstats.Point) (report groupstats.Report) {
	s.Helper()
	url := s.brokers[0].URL + "/api/v1/analytics/group-activity?queue=" + s.queue + "&group=" + group
	require.EventuallyWithT(s, func(t *assert.CollectT) {
		got, err := testkit.TryCall(s.Context(), http.MethodGet, url, "")
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal([]byte(got.Body), &report))

		total := sum(report)
		total.MaxDurationMs = min(total.MaxDurationMs, want.MaxDurationMs)
		require.Equal(t, want, total)
	}, 40*time.Second, 200*time.Millisecond)
	return report
}

func (s site) push(count int) {
	_, err := s.popper.Push(s.Context(), slices.Repeat([]client.Item{{Queue: s.queue, Payload: []byte("1")}}, count))
	require.NoError(s, err)
}

func (s site) pop(request client.PopRequest) []client.Message {
	request.Queue, request.Group, request.Mode, request.Wait = s.queue, "g", "all", true
	got, err := s.popper.Pop(s.Context(), request)
	require.NoError(s, err)
	require.Len(s, got.Messages, request.Batch)
	return got.Messages
}

func (s site) ack(m client.Message, status client.AckStatus) {
	ack := m.Ack()
	ack.Status, ack.DelayMs = status, new(int64(1))
	_, err := s.acker.Ack(s.Context(), "g", ack)
	require.NoError(s, err)
}

func (s site) everyOutcome(mode client.DeliveryMode) {
	next := func() client.Message { return s.pop(client.PopRequest{Delivery: mode, Batch: 1})[0] }

	s.push(1)
	s.ack(next(), client.AckFailed)
	s.ack(next(), client.Retry)
	s.pop(client.PopRequest{Delivery: mode, Batch: 1, Lease: time.Second})
	m := next()
	testkit.Pace(work)
	s.ack(m, client.Completed)
	_, _ = s.acker.Ack(s.Context(), "g", m.Ack()) // a repetition does not count

	s.push(4)
	s.ack(next(), client.DeadLetter)
	_, err := s.acker.Transact(s.Context(), client.Transaction{Group: "g", Ack: []client.Ack{next().Ack()}})
	require.NoError(s, err)

	s.popper = s.acker // the same worker on another broker
	s.ack(next(), client.Completed)
	s.pop(client.PopRequest{Delivery: mode, Batch: 1, AutoAck: true})

	report := s.expect("g", groupstats.Point{
		Completed: 4, Failed: 3, Retried: 3, Timed: 5, MaxDurationMs: work.Milliseconds(), Workers: 1,
	})
	require.Regexp(s, fmt.Sprintf(":%d$", os.Getpid()), report.Workers[0].Name)
	page := testkit.Call(s, http.MethodGet, s.brokers[1].URL+"/ui/group?range=7d&group=g&queue="+s.queue, "")
	require.Contains(s, page.Body, "Jobs: 4 completed, 3 failed, 3 retried")
}

func (s site) batch() {
	s.push(5)
	s.ack(s.pop(client.PopRequest{Batch: 5})[4], client.Completed)
	s.expect("g", groupstats.Point{Completed: 5, Timed: 5, Workers: 1})

	for query, status := range map[string]int{
		"": 400, "queue=batch&minutes=0": 400, "queue=batch&minutes=10081": 400, "queue=%00": 400,
		"queue=batch&group=%00": 404, "queue=batch&group=other": 404,
	} {
		got := testkit.Call(s, http.MethodGet, s.brokers[0].URL+"/api/v1/analytics/group-activity?"+query, "")
		assert.Equal(s, status, got.Status, query)
	}
}

func (s site) waiting() {
	var polls sync.WaitGroup
	s.Cleanup(polls.Wait)
	for _, m := range s.brokers {
		url := m.URL + "/api/v1/pop/queue/waiting?consumerGroup=g&wait=true&timeout=60000"
		polls.Go(func() { _, _ = testkit.TryCall(s.Context(), http.MethodGet, url, "", "Waggle-Worker", "<i>"+m.Name) })
	}

	s.expect("g", groupstats.Point{Workers: 2})
	page := testkit.Call(s, http.MethodGet, s.brokers[0].URL+"/ui/group?group=g&queue=waiting", "")
	require.Contains(s, page.Body, "&lt;i&gt;b")
}

func (s site) sqs() {
	var out struct {
		QueueURL string
		Messages []struct{ ReceiptHandle string }
	}
	call := func(broker int, action, fields string) {
		body := fmt.Sprintf(`{"QueueUrl":%q,%s}`, out.QueueURL, fields)
		got := testkit.Call(s, http.MethodPost, s.brokers[broker].SQSURL(), body,
			"Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+action)
		require.Equal(s, http.StatusOK, got.Status, got.Body)
		require.NoError(s, json.Unmarshal([]byte(got.Body), &out))
	}
	receive := func() string {
		call(0, "ReceiveMessage", `"WaitTimeSeconds":20`)
		return fmt.Sprintf(`"ReceiptHandle":%q`, out.Messages[0].ReceiptHandle)
	}

	call(0, "CreateQueue", `"QueueName":"sqs"`)
	call(0, "SendMessage", `"MessageBody":"x"`)
	call(1, "ChangeMessageVisibility", receive()+`,"VisibilityTimeout":0`)
	handle := receive()
	testkit.Pace(work)
	call(1, "DeleteMessage", handle)
	call(1, "DeleteMessage", handle)

	s.expect("sqs", groupstats.Point{
		Completed: 1, Failed: 1, Retried: 1, Timed: 1, MaxDurationMs: work.Milliseconds(), Workers: 1,
	})
}

func (s site) kafka() {
	ctx := s.Context()
	seeds := kgo.SeedBrokers(s.brokers.KafkaAddresses()...)
	beat := kgo.HeartbeatInterval(200 * time.Millisecond)
	plain, err := kgo.NewClient(seeds, beat, kgo.ClientID("till"), kgo.ConsumerGroup("g"), kgo.DisableAutoCommit())
	require.NoError(s, err)
	defer plain.Close()

	create := kmsg.NewPtrCreateTopicsRequest()
	for _, topic := range []string{s.queue, "unrelated"} {
		create.Topics = append(create.Topics,
			kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: 1, ReplicationFactor: -1})
	}
	_, err = create.RequestWith(ctx, plain)
	require.NoError(s, err)
	_, err = s.popper.ConfigureGroup(ctx, client.ConfigureGroupRequest{Queue: "unrelated", Group: "g"})
	require.NoError(s, err)
	for range 3 {
		require.NoError(s, plain.ProduceSync(ctx, &kgo.Record{Topic: s.queue, Value: []byte("1")}).FirstErr())
	}

	session, err := kgo.NewGroupTransactSession(seeds, beat,
		kgo.TransactionalID("t"), kgo.ConsumerGroup("exact"), kgo.ConsumeTopics(s.queue))
	require.NoError(s, err)
	defer session.Close()

	plain.AddConsumeTopics(s.queue)
	for range 3 {
		records := plain.PollRecords(ctx, 1).Records()
		require.NoError(s, plain.CommitRecords(ctx, records...))
		require.NoError(s, plain.CommitRecords(ctx, records...))
	}

	require.NoError(s, session.PollRecords(ctx, 1).Err())
	require.NoError(s, session.Begin())
	_, err = session.End(ctx, kgo.TryCommit)
	require.NoError(s, err)

	s.expect("exact", groupstats.Point{Completed: 1, Workers: 1})
	require.Equal(s, "till", s.expect("g", groupstats.Point{Completed: 3, Workers: 1}).Workers[0].Client)
	s.queue = "unrelated"
	s.expect("g", groupstats.Point{})
}
