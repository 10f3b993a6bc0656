package access_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/sqs"
	"waggle/api/sqs/access"
	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit/keytest"
)

const (
	secret      = "0123456789abcdef0123456789abcdef"
	ownTenant   = "11111111-1111-1111-1111-111111111111"
	otherTenant = "22222222-2222-2222-2222-222222222222"
)

// listener is a broker that requires credentials. Each role has a key of that name in ownTenant, and the key "other"
// is an admin of otherTenant. The key "mailer" has only grants.
type listener struct {
	endpoint string
	keys     *keytest.Keys
}

func newListener(t *testing.T) listener {
	t.Helper()
	const line = "  %[1]s: {secret: " + secret + ", subject: %[1]s-user, role: %[2]s, tenant: %[3]s}\n"
	var text strings.Builder
	fmt.Fprintf(&text, "keys:\n"+line, "other", "admin", otherTenant)
	for _, role := range []string{"read-only", "write-only", "read-write", "admin"} {
		fmt.Fprintf(&text, line, role, role, ownTenant)
	}
	fmt.Fprintf(&text, "  mailer: {secret: %s, subject: mailer, tenant: %s, grants: [produce:mail*]}\n",
		secret, ownTenant)
	path := filepath.Join(t.TempDir(), "keys.yaml")
	require.NoError(t, os.WriteFile(path, []byte(text.String()), 0o600))

	settings := auth.DefaultSettings()
	settings.Secret = secret
	settings.TenantClaim = "tenant"
	verifier := auth.New(settings, zap.NewNop())
	keys := keytest.New()
	verifier.AcceptKeys(keys.Set)
	authenticator, err := access.New(access.Config{Verifier: verifier, TenantClaim: true, KeysFile: path})
	require.NoError(t, err)

	cluster := sqstest.New(t, 1, func(config *sqs.Config) { config.Authenticate = authenticator.Authenticate })
	return listener{endpoint: cluster.Brokers[0].Endpoint, keys: keys}
}

func (l listener) client(t *testing.T, keyID, keySecret, token string) *sdk.Client {
	return sqstest.NewClient(t, l.endpoint, func(options *sdk.Options) {
		options.Credentials = credentials.NewStaticCredentialsProvider(keyID, keySecret, token)
	})
}

func (l listener) withKey(t *testing.T, keyID string) *sdk.Client {
	return l.client(t, keyID, secret, "")
}

func (l listener) withToken(t *testing.T, role, tenant string) *sdk.Client {
	claims := jwt.MapClaims{"sub": "token-user", "role": role, "tenant": tenant}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	require.NoError(t, err)
	return l.client(t, "any", "any", token)
}

// marker is in the messages, tags and source queue of a target.
const marker = "private"

// target is a queue with two messages in flight, one that is visible, a tag and a dead-letter source.
type target struct {
	name    string
	url     *string
	arn     string
	handles [2]*string
}

func newTarget(t *testing.T, admin *sdk.Client, name string) target {
	t.Helper()
	created, err := admin.CreateQueue(t.Context(), &sdk.CreateQueueInput{
		QueueName:  &name,
		Attributes: map[string]string{"VisibilityTimeout": "3600"},
		Tags:       map[string]string{"owner": marker},
	})
	require.NoError(t, err)
	q := target{name: name, url: created.QueueUrl, arn: "arn:aws:sqs:" + sqstest.Region + ":000000000000:" + name}
	require.NoError(t, q.createSource(t.Context(), admin))

	for range len(q.handles) + 1 {
		_, err := admin.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: new(marker)})
		require.NoError(t, err)
	}
	for i := range q.handles {
		out, err := admin.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{QueueUrl: q.url, WaitTimeSeconds: 20})
		require.NoError(t, err)
		require.Len(t, out.Messages, 1)
		q.handles[i] = out.Messages[0].ReceiptHandle
	}
	return q
}

// createSource creates a queue whose dead letters go to the target.
func (q target) createSource(ctx context.Context, client *sdk.Client) error {
	policy := fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":3}`, q.arn)
	_, err := client.CreateQueue(ctx, &sdk.CreateQueueInput{
		QueueName:  new(q.name + "-" + marker),
		Attributes: map[string]string{"RedrivePolicy": policy},
	})
	return err
}

// state returns the target's attributes, which include its counts, and its tags.
func (q target) state(t *testing.T, admin *sdk.Client) []map[string]string {
	t.Helper()
	attributes, err := admin.GetQueueAttributes(t.Context(),
		&sdk.GetQueueAttributesInput{QueueUrl: q.url, AttributeNames: allAttributes})
	require.NoError(t, err)
	tags, err := admin.ListQueueTags(t.Context(), &sdk.ListQueueTagsInput{QueueUrl: q.url})
	require.NoError(t, err)
	return []map[string]string{attributes.Attributes, tags.Tags}
}

var allAttributes = []types.QueueAttributeName{types.QueueAttributeNameAll}

// outcome is the result of one action.
type outcome struct {
	action string
	output any
	err    error
}

// runAll carries out all 18 actions on the target. An admin's all succeed, and leave the target deleted.
func (q target) runAll(ctx context.Context, c *sdk.Client) []outcome {
	var outcomes []outcome
	record := func(output any, err error) {
		name := strings.TrimSuffix(strings.TrimPrefix(fmt.Sprintf("%T", output), "*sqs."), "Output")
		if err == nil {
			err = entryError(output)
		}
		outcomes = append(outcomes, outcome{action: name, output: output, err: err})
	}
	id, body := new("1"), new("body")

	record(c.GetQueueUrl(ctx, &sdk.GetQueueUrlInput{QueueName: &q.name}))
	record(c.ListQueues(ctx, &sdk.ListQueuesInput{}))
	record(c.ListQueueTags(ctx, &sdk.ListQueueTagsInput{QueueUrl: q.url}))
	record(c.ListDeadLetterSourceQueues(ctx, &sdk.ListDeadLetterSourceQueuesInput{QueueUrl: q.url}))
	record(c.GetQueueAttributes(ctx, &sdk.GetQueueAttributesInput{QueueUrl: q.url, AttributeNames: allAttributes}))

	record(c.ReceiveMessage(ctx, &sdk.ReceiveMessageInput{QueueUrl: q.url, MaxNumberOfMessages: 10}))
	record(c.SendMessage(ctx, &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: body}))
	record(c.SendMessageBatch(ctx, &sdk.SendMessageBatchInput{
		QueueUrl: q.url, Entries: []types.SendMessageBatchRequestEntry{{Id: id, MessageBody: body}},
	}))
	record(c.ChangeMessageVisibility(ctx, &sdk.ChangeMessageVisibilityInput{
		QueueUrl: q.url, ReceiptHandle: q.handles[0], VisibilityTimeout: 600,
	}))
	record(c.ChangeMessageVisibilityBatch(ctx, &sdk.ChangeMessageVisibilityBatchInput{
		QueueUrl: q.url,
		Entries: []types.ChangeMessageVisibilityBatchRequestEntry{
			{Id: id, ReceiptHandle: q.handles[1], VisibilityTimeout: 600},
		},
	}))
	record(c.DeleteMessage(ctx, &sdk.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: q.handles[0]}))
	record(c.DeleteMessageBatch(ctx, &sdk.DeleteMessageBatchInput{
		QueueUrl: q.url, Entries: []types.DeleteMessageBatchRequestEntry{{Id: id, ReceiptHandle: q.handles[1]}},
	}))

	record(c.SetQueueAttributes(ctx, &sdk.SetQueueAttributesInput{
		QueueUrl: q.url, Attributes: map[string]string{"VisibilityTimeout": "7"},
	}))
	record(c.TagQueue(ctx, &sdk.TagQueueInput{QueueUrl: q.url, Tags: map[string]string{"new": "tag"}}))
	record(c.UntagQueue(ctx, &sdk.UntagQueueInput{QueueUrl: q.url, TagKeys: []string{"owner"}}))
	record(c.PurgeQueue(ctx, &sdk.PurgeQueueInput{QueueUrl: q.url}))
	record(c.DeleteQueue(ctx, &sdk.DeleteQueueInput{QueueUrl: q.url}))
	record(c.CreateQueue(ctx, &sdk.CreateQueueInput{QueueName: new(q.name + "-new")}))
	return outcomes
}

// entryError returns the failure of a batch's only entry, or nil.
func entryError(output any) error {
	var failed []types.BatchResultErrorEntry
	switch out := output.(type) {
	case *sdk.SendMessageBatchOutput:
		failed = out.Failed
	case *sdk.ChangeMessageVisibilityBatchOutput:
		failed = out.Failed
	case *sdk.DeleteMessageBatchOutput:
		failed = out.Failed
	}
	if len(failed) == 0 {
		return nil
	}
	return entryFailure{failed[0]}
}

func requireCode(t *testing.T, code string, err error, about ...any) {
	t.Helper()
	var refusal interface{ ErrorCode() string }
	require.ErrorAs(t, err, &refusal, about...)
	require.Equal(t, code, refusal.ErrorCode(), about...)
}

// entryFailure has a code, as the SDK's errors have.
type entryFailure struct{ types.BatchResultErrorEntry }

func (e entryFailure) ErrorCode() string { return aws.ToString(e.Code) }

func (e entryFailure) Error() string { return e.ErrorCode() + ": " + aws.ToString(e.Message) }
