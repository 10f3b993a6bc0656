package jobtest

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// installation is one broker with a spool, an encryption key and an SQS listener.
type installation struct {
	broker *testkit.Member
	conn   *pgx.Conn
}

func TestJobControlWithOtherFeatures(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	brokers := testkit.StartSQSCluster(t, database.URL, 1,
		"WAGGLE_SPOOL_DIR="+t.TempDir(), "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("0123456789abcdef", 4))
	brokers.AwaitLeader(t, brokers[0], 0)
	in := installation{broker: brokers[0], conn: testkit.ConnectTo(t, database.URL)}

	t.Run("history expires", in.expiry)
	t.Run("history is encrypted", in.encryption)
	t.Run("every route has the same limit on nesting", in.nesting)
	t.Run("retention frees a key and keeps a result", in.retention)
	t.Run("an SQS consumer", func(t *testing.T) { in.sqsConsumer(t, "standard") })
	t.Run("an SQS FIFO consumer", func(t *testing.T) { in.sqsConsumer(t, "ordered.fifo") })
	t.Run("a spooled job", in.spool)
}

func (in installation) queueWithHistory(t *testing.T, name string) jobQueue {
	q := newJobQueue(t, in.broker, name)
	q.configureGroup(`{"historySeconds":3600}`)
	return q
}

func (in installation) expiry(t *testing.T) {
	q := in.queueWithHistory(t, "expiring")
	q.push("old")
	q.complete("old", "1")
	q.push("cancelled")
	q.cancel(q.named("cancelled"), client.JobCancelled)
	testkit.RunSQL(t, in.conn, "update waggle.message_history set recorded_at = now() - interval '2 hours'")
	require.Equal(t, "null", string(q.status(q.named("old"), client.JobSettled).Result))

	recent := in.queueWithHistory(t, "recent")
	recent.push("new")
	recent.complete("new", "2")
	require.NoError(t, q.client.Admin().RunJob(t.Context(), "job_history"))
	testkit.AwaitSQL(t, in.conn, "(select min(recorded_at) > now() - interval '1 hour' from waggle.message_history)")
	recent.status(recent.named("new"), client.JobCompleted)

	q.push("later")
	q.pop("later") // the cancellation has outlasted its history
}

func (in installation) encryption(t *testing.T) {
	for name, readableRows := range map[string]int{"plain": 3, "encrypted": 0} {
		q := in.queueWithHistory(t, name)
		q.configure(map[string]any{"encryptionEnabled": name == "encrypted"})
		secret := `"secret of ` + name + `"`
		q.push("a")
		failed := q.pop("a")
		failed.Status, failed.Error = client.AckFailed, secret
		q.ack(failed)
		q.complete("a", secret)

		status := q.status(q.named("a"), client.JobCompleted)
		require.Equal(t, secret, string(status.Result))
		require.Equal(t, secret, string(status.Progress))
		require.Equal(t, secret, status.Attempts[0].Error)

		var rows int
		const count = "select count(*) from waggle.message_history where position($1::bytea in body) > 0"
		require.NoError(t, in.conn.QueryRow(t.Context(), count, []byte(secret)).Scan(&rows))
		require.Equal(t, readableRows, rows, name)
	}
}

func (in installation) retention(t *testing.T) {
	q := in.queueWithHistory(t, "retained")
	q.configure(map[string]any{"retentionEnabled": true, "retentionSeconds": 3600})
	q.push("done")
	q.complete("done", "1")
	q.push("a1")
	failed := q.pop("a1")
	failed.Status, failed.DelayMs = client.AckFailed, new(int64(3_600_000))
	q.ack(failed)

	testkit.RunSQL(t, in.conn, "update waggle.segment set created_at = created_at - interval '2 days'")
	q.push("a2")
	require.NoError(t, q.client.Admin().RunJob(t.Context(), "retention"))
	q.pop("a2")
	q.status(q.named("a1"), client.JobDropped)
	require.Equal(t, "1", string(q.status(q.named("done"), client.JobCompleted).Result))
}

func (in installation) sqsConsumer(t *testing.T, name string) {
	ctx, consumer := t.Context(), sqstest.NewClient(t, in.broker.SQSURL())
	create := &sqs.CreateQueueInput{QueueName: &name}
	var messageGroup *string
	if strings.HasSuffix(name, ".fifo") {
		create.Attributes = map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true"}
		messageGroup = new("customer")
	}
	created, err := consumer.CreateQueue(ctx, create)
	require.NoError(t, err)

	url := created.QueueUrl
	q := jobQueue{t: t, url: in.broker.URL, client: testkit.NewClient(t, in.broker.URL), name: name, group: "sqs"}
	q.configureGroup(`{"historySeconds":3600}`)
	send := func(body string) client.JobRef {
		input := &sqs.SendMessageInput{QueueUrl: url, MessageBody: &body, MessageGroupId: messageGroup}
		sent, err := consumer.SendMessage(ctx, input)
		require.NoError(t, err)
		return q.withID(*sent.MessageId)
	}
	receive := func(body string) types.Message {
		input := &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20}
		got, err := consumer.ReceiveMessage(ctx, input)
		require.NoError(t, err)
		require.Len(t, got.Messages, 1)
		require.Equal(t, body, *got.Messages[0].Body)
		return got.Messages[0]
	}
	release := func(m types.Message) {
		input := &sqs.ChangeMessageVisibilityInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle}
		_, err := consumer.ChangeMessageVisibility(ctx, input)
		require.NoError(t, err)
	}

	unread, running := send("unread"), send("running")
	q.cancel(unread, client.JobCancelled)
	received := receive("running")
	q.cancel(running, client.JobCancelling)
	release(received)

	deleted := send("deleted")
	release(receive("deleted"))
	received = receive("deleted")
	q.cancel(deleted, client.JobCancelling)
	_, err = consumer.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: received.ReceiptHandle})
	require.NoError(t, err)

	require.Empty(t, outcomes(q.status(unread, client.JobCancelled)))
	require.Equal(t, []string{"cancelled"}, outcomes(q.status(running, client.JobCancelled)))
	require.Equal(t, []string{"expired", "completed"}, outcomes(q.status(deleted, client.JobCompleted)))
}

func outcomes(status *client.JobStatus) (all []string) {
	for _, attempt := range status.Attempts {
		all = append(all, attempt.Outcome)
	}
	return all
}

func (in installation) spool(t *testing.T) {
	q := in.queueWithHistory(t, "spooled")
	require.NoError(t, q.client.Admin().SetPushMaintenance(t.Context(), true))
	unnamed, err := q.client.Push(t.Context(), []client.Item{{Queue: q.name, Key: "k", Payload: []byte("1")}})
	require.NoError(t, err)
	require.Equal(t, client.Buffered, unnamed[0].Status)
	require.Equal(t, client.Buffered, q.push("a")[0].Status)
	_, err = q.client.CancelJob(t.Context(), q.named("a"))
	require.ErrorIs(t, err, client.ErrNotFound)
	require.ErrorContains(t, err, "spool")

	in.broker.Kill()
	in.broker.Restart(t)
	require.NoError(t, q.client.Admin().SetPushMaintenance(t.Context(), false))
	byKey := client.JobRef{Queue: q.name, Group: q.group, Key: "k", TransactionID: unnamed[0].TransactionID}
	testkit.Eventually(t, "the spool is replayed", func() bool {
		_, err := q.client.JobStatus(t.Context(), byKey)
		return err == nil
	})

	q.cancel(byKey, client.JobCancelled)
	q.complete("a", "7")
	require.Equal(t, "7", string(q.status(q.named("a"), client.JobCompleted).Result))
	q.status(byKey, client.JobCancelled)
}
