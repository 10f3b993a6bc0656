package action_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/api/sqs"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/api/sqs/sqstest"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// textMap holds attributes or tags.
type textMap = map[string]string

// queueRig is two brokers without a mesh. Its methods write through the first and read through the second.
type queueRig struct {
	t      *testing.T
	first  *sqstest.Broker
	second *sqstest.Broker
	// writer and reader are clients of the first and second broker.
	writer, reader *sdk.Client
}

// newQueueRig starts the brokers. Each function in change edits the configuration of the first.
func newQueueRig(t *testing.T, change ...func(*broker.Config)) *queueRig {
	plane := featuretest.New(t)
	planes := []*featuretest.Plane{plane, featuretest.Open(t, plane.URL, nil)}

	if len(change) > 0 {
		ids, err := wireid.NewCodec([]byte("key"))
		require.NoError(t, err)
		config := broker.Config{DB: plane.Env.DB, IDs: ids, Logger: plane.Env.Logger}
		config.Registerer = prometheus.NewRegistry()
		for _, edit := range change {
			edit(&config)
		}

		plane.Env.Broker = broker.New(config)
		plane.Env.Keys = config.Keys
		t.Cleanup(plane.Env.Broker.Close)
	}

	brokers := sqstest.On(t, planes, func(c *sqs.Config) { c.Authenticate = tenantByKeyName }).Brokers
	return &queueRig{t: t, first: brokers[0], second: brokers[1], writer: brokers[0].Client, reader: brokers[1].Client}
}

// tenantByKeyName puts the access key "other" in a tenant of its own.
func tenantByKeyName(r *http.Request, _ []byte) (action.Caller, *protocol.Error) {
	caller := action.Caller{Tenant: broker.DefaultTenant, Roles: auth.RoleAdmin}
	if strings.Contains(r.Header.Get("Authorization"), "Credential=other/") {
		caller.Tenant = uuid.UUID{7}
	}
	return caller, nil
}

// otherTenant returns a rig whose clients belong to another tenant.
func (r *queueRig) otherTenant() *queueRig {
	other := *r
	other.writer = sqstest.NewClient(r.t, r.first.Endpoint, func(o *sdk.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider("other", "test", "")
	})
	other.reader = other.writer
	return &other
}

func (r *queueRig) url(name string) *string {
	return aws.String(r.first.Endpoint + "/000000000000/" + name)
}

func (r *queueRig) arn(name string) string { return "arn:aws:sqs:us-east-1:000000000000:" + name }

func (r *queueRig) redriveTo(name string) textMap {
	return textMap{"RedrivePolicy": `{"deadLetterTargetArn":"` + r.arn(name) + `","maxReceiveCount":3}`}
}

// refused asserts the error's code, which may be in either of its two forms.
func (r *queueRig) refused(code protocol.Code, err error, context ...any) {
	r.t.Helper()
	refusal, ok := errors.AsType[smithy.APIError](err)
	require.True(r.t, ok, "wanted %s, got %v %v", code.Name, err, context)
	require.Contains(r.t, []string{code.Name, code.Legacy}, refusal.ErrorCode(), "%v %v", err, context)
}

func (r *queueRig) tryCreate(name string, attributes textMap) error {
	_, err := r.writer.CreateQueue(r.t.Context(), &sdk.CreateQueueInput{QueueName: &name, Attributes: attributes})
	return err
}

// create adds FifoQueue if the name asks for it.
func (r *queueRig) create(names ...string) {
	r.t.Helper()
	for _, name := range names {
		var attributes textMap
		if strings.HasSuffix(name, ".fifo") {
			attributes = textMap{"FifoQueue": "true"}
		}
		require.NoError(r.t, r.tryCreate(name, attributes))
	}
}

func (r *queueRig) trySet(name string, attributes textMap) error {
	input := &sdk.SetQueueAttributesInput{QueueUrl: r.url(name), Attributes: attributes}
	_, err := r.writer.SetQueueAttributes(r.t.Context(), input)
	return err
}

func (r *queueRig) set(name string, attributes textMap) {
	r.t.Helper()
	require.NoError(r.t, r.trySet(name, attributes))
}

func (r *queueRig) tryGet(name string, attributes ...types.QueueAttributeName) (textMap, error) {
	input := &sdk.GetQueueAttributesInput{QueueUrl: r.url(name), AttributeNames: attributes}
	out, err := r.reader.GetQueueAttributes(r.t.Context(), input)
	if err != nil {
		return nil, err
	}
	return out.Attributes, nil
}

func (r *queueRig) attributes(name string) textMap {
	r.t.Helper()
	attributes, err := r.tryGet(name, "All")
	require.NoError(r.t, err)
	return attributes
}

func (r *queueRig) requireCounts(name string, visible, leased, delayed int) {
	r.t.Helper()
	const prefix = "ApproximateNumberOfMessages"
	got := r.attributes(name)
	require.Equal(r.t, fmt.Sprintln(visible, leased, delayed),
		fmt.Sprintln(got[prefix], got[prefix+"NotVisible"], got[prefix+"Delayed"]), "visible, leased, delayed")
}

func (r *queueRig) tryTag(name string, tags textMap) error {
	_, err := r.writer.TagQueue(r.t.Context(), &sdk.TagQueueInput{QueueUrl: r.url(name), Tags: tags})
	return err
}

func (r *queueRig) tags(name string) textMap {
	r.t.Helper()
	out, err := r.reader.ListQueueTags(r.t.Context(), &sdk.ListQueueTagsInput{QueueUrl: r.url(name)})
	require.NoError(r.t, err)
	return out.Tags
}

func (r *queueRig) tryPurge(name string) error {
	_, err := r.writer.PurgeQueue(r.t.Context(), &sdk.PurgeQueueInput{QueueUrl: r.url(name)})
	return err
}

func (r *queueRig) tryDelete(name string) error {
	_, err := r.writer.DeleteQueue(r.t.Context(), &sdk.DeleteQueueInput{QueueUrl: r.url(name)})
	return err
}

// configure is what HTTP's configure does.
func (r *queueRig) configure(name string, options map[string]any) {
	r.t.Helper()
	request := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: name, Options: options}
	_, err := r.first.Env.Broker.Configure(r.t.Context(), request)
	require.NoError(r.t, err)
}

// push appends one segment of n messages, as HTTP does.
func (r *queueRig) push(name, partition string, n int) {
	r.t.Helper()
	items := make([]broker.PushItem, n)
	for i := range items {
		items[i] = broker.PushItem{Queue: name, Partition: partition, Payload: []byte(strconv.Itoa(i))}
	}
	for _, result := range r.first.Env.Broker.Push(r.t.Context(), broker.DefaultTenant, "", items) {
		require.Equal(r.t, broker.Queued, result.Status)
	}
}

func (r *queueRig) sendDelayed(name string) {
	r.t.Helper()
	input := &sdk.SendMessageInput{QueueUrl: r.url(name), MessageBody: aws.String("later"), DelaySeconds: 900}
	_, err := r.writer.SendMessage(r.t.Context(), input)
	require.NoError(r.t, err)
}

// lease receives exactly n messages for an hour.
func (r *queueRig) lease(name string, n int) (messages []types.Message) {
	r.t.Helper()
	for len(messages) < n {
		out, err := r.writer.ReceiveMessage(r.t.Context(), &sdk.ReceiveMessageInput{
			QueueUrl: r.url(name), MaxNumberOfMessages: int32(min(n-len(messages), 10)),
			VisibilityTimeout: 3600, WaitTimeSeconds: 20,
		})
		require.NoError(r.t, err)
		require.NotEmpty(r.t, out.Messages)
		messages = append(messages, out.Messages...)
	}
	return messages
}

// stored returns the queue's options document.
func (r *queueRig) stored(name string) (options map[string]any) {
	r.t.Helper()
	rows, err := r.first.Env.DB.FindQueues(r.t.Context(), []pg.QueueName{{Tenant: broker.DefaultTenant, Name: name}})
	require.NoError(r.t, err)
	require.Len(r.t, rows, 1)
	require.NoError(r.t, json.Unmarshal(rows[0].Options, &options))
	return options
}

func (r *queueRig) requireMode(name string, mode broker.Delivery) {
	r.t.Helper()
	group, err := r.second.Env.Broker.GroupSettings(r.t.Context(), broker.DefaultTenant, name, broker.SQSGroup)
	require.NoError(r.t, err)
	require.Equal(r.t, mode, group.Delivery)
}

func (r *queueRig) exec(sql string, args ...any) {
	r.t.Helper()
	require.NoError(r.t, r.first.Env.DB.Write(r.t.Context(), func(tx pg.Tx) error {
		_, err := tx.Exec(r.t.Context(), sql, args...)
		return err
	}))
}
