package access_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/auth"
	"waggle/api/sqs"
	"waggle/api/sqs/access"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/api/sqs/sqstest"
	"waggle/broker"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/keytest"
)

func TestAPIKeysAsSessionTokens(t *testing.T) {
	t.Parallel()
	keys := keytest.New()
	authenticator, err := access.New(access.Config{Verifier: auth.NewForKeys(keys.Set, nil)})
	require.NoError(t, err)
	admitted := make(chan struct{}, 1)
	served := sqstest.New(t, 1, func(config *sqs.Config) {
		config.Authenticate = func(r *http.Request, body []byte) (action.Caller, *protocol.Error) {
			caller, refusal := authenticator.Authenticate(r, body)
			if caller.Subject == "waiter" {
				admitted <- struct{}{}
			}
			return caller, refusal
		}
	}).Brokers[0]
	l := listener{endpoint: served.Endpoint, keys: keys}

	ctx, tenant, url := t.Context(), uuid.MustParse(ownTenant), new(l.endpoint+"/0/q")
	_, err = served.Env.Broker.Configure(ctx, broker.ConfigureRequest{Tenant: tenant, Queue: "q"})
	require.NoError(t, err)

	t.Run("a key stays in its tenant without a tenant claim", func(t *testing.T) {
		other := keys.Create(t, keyset.Key{Name: "other", Tenant: otherTenant}, "manage:*")
		_, err := l.client(t, "any", "any", other).GetQueueUrl(ctx, &sdk.GetQueueUrlInput{QueueName: new("q")})
		requireCode(t, protocol.QueueDoesNotExist.Legacy, err)

		created, err := l.client(t, "any", "any", other).CreateQueue(ctx, &sdk.CreateQueueInput{QueueName: new("own")})
		require.NoError(t, err)
		neighbour := keys.Create(t, keyset.Key{Name: "default"}, "manage:*")
		_, err = l.client(t, "any", "any", neighbour).PurgeQueue(ctx, &sdk.PurgeQueueInput{QueueUrl: created.QueueUrl})
		requireCode(t, protocol.QueueDoesNotExist.Legacy, err)
	})

	t.Run("a producer's CreateQueue adds no group, and its messages arrive", func(t *testing.T) {
		producer := l.withGrants(t, "produce:q")
		_, err := producer.CreateQueue(ctx, &sdk.CreateQueueInput{QueueName: new("q")})
		require.NoError(t, err)
		queues, err := served.Env.DB.GroupsNamed(ctx, tenant, broker.SQSGroup)
		require.NoError(t, err)
		require.Empty(t, queues)

		_, err = producer.SendMessage(ctx, &sdk.SendMessageInput{QueueUrl: url, MessageBody: new("early")})
		require.NoError(t, err)
		out, err := l.withGrants(t, "consume:q").ReceiveMessage(ctx,
			&sdk.ReceiveMessageInput{QueueUrl: url, WaitTimeSeconds: 20, VisibilityTimeout: 600})
		require.NoError(t, err)
		require.Len(t, out.Messages, 1)
	})

	t.Run("a revocation ends a long poll", func(t *testing.T) {
		token := keys.Create(t, keyset.Key{Name: "waiter", Tenant: ownTenant}, "consume:q")
		go func() {
			<-admitted
			keys.Revoke(token)
		}()

		began := time.Now()
		poll := &sdk.ReceiveMessageInput{QueueUrl: url, WaitTimeSeconds: 20}
		_, err := l.client(t, "any", "any", token).ReceiveMessage(ctx, poll)
		requireCode(t, "InvalidClientTokenId", err)
		require.Less(t, time.Since(began), 19*time.Second, "the poll ran to its end")
	})
}

func TestAPIKeysAreRetriedUntilTheyAreLoaded(t *testing.T) {
	t.Parallel()
	authenticator, err := access.New(access.Config{Verifier: auth.NewForKeys(&keyset.Set{}, nil)})
	require.NoError(t, err)

	request := httptest.NewRequest(http.MethodPost, "/", nil)
	request.Header.Set("X-Amz-Security-Token", keyset.NewSecret())
	_, refusal := authenticator.Authenticate(request, nil)
	require.Equal(t, protocol.ServiceUnavailable, refusal.Code)
}
