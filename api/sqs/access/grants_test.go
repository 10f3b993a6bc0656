package access_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/internal/domain/keyset"
)

func (l listener) withGrants(t *testing.T, grants ...string) *sdk.Client {
	return l.client(t, "any", "any", l.keys.Create(t, keyset.Key{Name: "team", Tenant: ownTenant}, grants...))
}

func TestGrantsCoverEveryAction(t *testing.T) {
	t.Parallel()
	l := newListener(t)
	admin := l.withKey(t, "admin")
	foreign := newTarget(t, admin, "foreign")
	before := foreign.state(t, admin)
	missing := target{name: "missing", url: new(l.endpoint + "/0/missing"), handles: foreign.handles}

	const startup = "ListQueues GetQueueUrl GetQueueAttributes "
	const receiving = "ReceiveMessage DeleteMessage DeleteMessageBatch " +
		"ChangeMessageVisibility ChangeMessageVisibilityBatch"
	for _, c := range []struct{ queue, grant, allowed string }{
		{"p", "produce:p*", startup + "SendMessage SendMessageBatch CreateQueue"},
		{"c", "consume:c*", startup + receiving},
		{"s", "consume:s*@sqs", startup + receiving},
		{"g", "consume:g*@mailers", startup},
		{"i", "inspect:i*", startup + "ListQueueTags ListDeadLetterSourceQueues"},
		{"a", "manage:a*", strings.Join(protocol.Actions(), " ")},
		{"k", "kv:*", "ListQueues"},
	} {
		t.Run(c.grant, func(t *testing.T) {
			client := l.withGrants(t, c.grant)
			var walked []string
			for _, o := range newTarget(t, admin, c.queue).runAll(t.Context(), client) {
				walked = append(walked, o.action)
				if slices.Contains(strings.Fields(c.allowed), o.action) {
					require.NoError(t, o.err, "%s; is it declared in action.resourceOf?", o.action)
				} else {
					requireCode(t, "AccessDenied", o.err, o.action)
				}
			}
			require.ElementsMatch(t, protocol.Actions(), walked, "runAll must have every action")

			for _, o := range append(foreign.runAll(t.Context(), client), missing.runAll(t.Context(), client)...) {
				shown, err := json.Marshal(o.output)
				require.NoError(t, err)
				require.NotContains(t, string(shown), foreign.name, o.action)
				if o.action != "ListQueues" {
					requireCode(t, "AccessDenied", o.err, o.action)
					require.ErrorContains(t, o.err, "lack the grant")
				}
			}
			require.Equal(t, before, foreign.state(t, admin))
		})
	}
}

func TestGrantsApplyToEveryQueueThatAnActionTouches(t *testing.T) {
	t.Parallel()
	l := newListener(t)
	ctx := t.Context()
	admin := l.withKey(t, "admin")
	foreign, own := newTarget(t, admin, "foreign"), newTarget(t, admin, "mail")
	create := func(client *sdk.Client, name string, attributes map[string]string) error {
		_, err := client.CreateQueue(ctx, &sdk.CreateQueueInput{QueueName: &name, Attributes: attributes})
		return err
	}

	t.Run("a receipt handle of another queue", func(t *testing.T) {
		deletion := &sdk.DeleteMessageInput{QueueUrl: own.url, ReceiptHandle: foreign.handles[0]}
		_, err := l.withGrants(t, "consume:mail").DeleteMessage(ctx, deletion)
		requireCode(t, "ReceiptHandleIsInvalid", err)
	})

	t.Run("lists and their pages", func(t *testing.T) {
		page := &sdk.ListQueuesInput{MaxResults: new(int32(1))}
		var urls []string
		for pages := sdk.NewListQueuesPaginator(l.withKey(t, "mailer"), page); pages.HasMorePages(); {
			listed, err := pages.NextPage(ctx)
			require.NoError(t, err)
			require.Len(t, listed.QueueUrls, 1)
			urls = append(urls, listed.QueueUrls...)
		}
		require.Equal(t, []string{*own.url, *own.url + "-" + marker}, urls)

		sources, err := l.withGrants(t, "inspect:mail").ListDeadLetterSourceQueues(ctx,
			&sdk.ListDeadLetterSourceQueuesInput{QueueUrl: own.url})
		require.NoError(t, err)
		require.Empty(t, sources.QueueUrls)
	})

	t.Run("the target of a redrive policy", func(t *testing.T) {
		policy := func(arn string) map[string]string {
			return map[string]string{"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q}`, arn)}
		}
		client := l.withGrants(t, "manage:mail*", "inspect:foreign")
		for _, arn := range []string{foreign.arn, foreign.arn + "-missing"} {
			require.ErrorContains(t, create(client, "mail-2", policy(arn)), "produce:foreign")
			change := &sdk.SetQueueAttributesInput{QueueUrl: own.url, Attributes: policy(arn)}
			_, err := client.SetQueueAttributes(ctx, change)
			require.ErrorContains(t, err, "produce:foreign")
		}
		require.NoError(t, create(l.withGrants(t, "manage:mail*", "produce:foreign"), "mail-2", policy(foreign.arn)))
	})

	t.Run("declaring a queue", func(t *testing.T) {
		producer := l.withKey(t, "mailer")
		same, other := map[string]string{"VisibilityTimeout": "3600"}, map[string]string{"VisibilityTimeout": "1"}
		for _, client := range []*sdk.Client{producer, l.withGrants(t, "consume:mail*")} {
			require.NoError(t, create(client, "mail", same))
			requireCode(t, "QueueAlreadyExists", create(client, "mail", other))
			require.ErrorContains(t, create(client, "mail-3", other), "manage:mail-3")
		}
		require.NoError(t, create(producer, "mail.fifo", map[string]string{"FifoQueue": "true"}))
	})
}
