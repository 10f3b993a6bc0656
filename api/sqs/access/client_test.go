package access_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/api/sqs/sqstest"
)

func TestSDKAuthenticates(t *testing.T) {
	t.Parallel()
	l := newListener(t)
	created, err := l.withKey(t, "admin").CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: new("orders")})
	require.NoError(t, err)
	send := &sdk.SendMessageInput{QueueUrl: created.QueueUrl, MessageBody: new("é + &")}

	anonymous := sqstest.NewClient(t, l.endpoint, func(o *sdk.Options) { o.Credentials = aws.AnonymousCredentials{} })
	for client, code := range map[*sdk.Client]string{
		anonymous:                           "InvalidClientTokenId",
		l.withKey(t, "unknown"):             "InvalidClientTokenId",
		l.client(t, "admin", "wrong", ""):   "SignatureDoesNotMatch",
		l.client(t, "admin", secret, "bad"): "InvalidClientTokenId",
		l.withToken(t, "admin", "acme"):     "AccessDenied",
	} {
		_, err := client.SendMessage(t.Context(), send)
		requireCode(t, code, err)
		require.ErrorContains(t, err, "StatusCode: 403")
	}

	for subject, client := range map[string]*sdk.Client{
		"read-write-user": l.withKey(t, "read-write"),
		"token-user":      l.withToken(t, "read-write", ownTenant),
	} {
		_, err := client.SendMessage(t.Context(), send)
		require.NoError(t, err)

		out, err := client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{
			QueueUrl:                    created.QueueUrl,
			MaxNumberOfMessages:         10,
			VisibilityTimeout:           3600,
			WaitTimeSeconds:             20,
			MessageSystemAttributeNames: []types.MessageSystemAttributeName{"SenderId"},
		})
		require.NoError(t, err)
		require.Len(t, out.Messages, 1, "refused sends store nothing")
		require.Equal(t, subject, out.Messages[0].Attributes["SenderId"])
	}
}

func TestPresignedURLServesOnlyItsRequest(t *testing.T) {
	t.Parallel()
	l := newListener(t)
	address := l.endpoint + "/?Action=CreateQueue&QueueName=signed&X-Amz-Expires=3600"
	request, err := http.NewRequest(http.MethodPost, address, nil)
	require.NoError(t, err)
	key := aws.Credentials{AccessKeyID: "admin", SecretAccessKey: secret}
	emptyHash := fmt.Sprintf("%x", sha256.Sum256(nil))
	address, _, err = v4.NewSigner().PresignHTTP(t.Context(), key, request, emptyHash, "sqs", "any", time.Now())
	require.NoError(t, err)

	post := func(body string) string {
		response, err := http.Post(address, "application/x-www-form-urlencoded", strings.NewReader(body))
		require.NoError(t, err)
		defer func() { _ = response.Body.Close() }()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(text)
	}
	require.Contains(t, post("QueueName=other"), "<Code>SignatureDoesNotMatch</Code>")
	require.Contains(t, post(""), "/signed</QueueUrl>")
}

func TestEachActionNeedsItsRole(t *testing.T) {
	t.Parallel()
	inspect := []string{"GetQueueAttributes", "ListDeadLetterSourceQueues", "ListQueueTags", "ListQueues"}
	allowed := map[string]func(action string) bool{
		"no-role":    func(string) bool { return false },
		"read-only":  func(action string) bool { return action == "GetQueueUrl" || slices.Contains(inspect, action) },
		"write-only": func(action string) bool { return action == "GetQueueUrl" || strings.HasPrefix(action, "Send") },
		"read-write": func(action string) bool { return action != "DeleteQueue" },
		"admin":      func(string) bool { return true },
	}

	l := newListener(t)
	admin := l.withKey(t, "admin")
	for role, may := range allowed {
		t.Run(role, func(t *testing.T) {
			client := l.withKey(t, role)
			if role == "no-role" {
				client = l.withToken(t, role, ownTenant)
			}
			q := newTarget(t, admin, role)
			before := q.state(t, admin)

			actions := map[string]bool{}
			for _, o := range q.runAll(t.Context(), client) {
				require.NotNil(t, protocol.NewInput(o.action), o.action)
				actions[o.action] = true
				if may(o.action) {
					require.NoError(t, o.err, o.action)
					continue
				}
				requireCode(t, "AccessDenied", o.err, o.action)
			}

			require.Len(t, actions, 18)
			if !may("SendMessage") {
				require.Equal(t, before, q.state(t, admin))
			}
		})
	}
}

func TestEveryActionStaysInItsTenant(t *testing.T) {
	t.Parallel()
	l := newListener(t)
	owner := l.withKey(t, "admin")
	q := newTarget(t, owner, "orders")
	before := q.state(t, owner)

	// runAs uses the owner's URL and receipt handles. want gives each action's error code, or nothing for success.
	runAs := func(t *testing.T, client *sdk.Client, want func(action string) string) {
		for _, o := range q.runAll(t.Context(), client) {
			if code := want(o.action); code != "" {
				requireCode(t, code, o.err, o.action)
				continue
			}
			require.NoError(t, o.err, o.action)

			shown, err := json.Marshal(o.output)
			require.NoError(t, err)
			require.NotContains(t, string(shown), marker, o.action)
			require.NotContains(t, string(shown), `"VisibilityTimeout":"3600"`, o.action)
		}
		require.Equal(t, before, q.state(t, owner))
	}
	withoutQueue := func(action string) string {
		if action == "ListQueues" || action == "CreateQueue" {
			return ""
		}
		return protocol.QueueDoesNotExist.Legacy
	}
	withQueue := func(action string) string {
		if strings.HasPrefix(action, "DeleteMessage") || strings.HasPrefix(action, "ChangeMessage") {
			return protocol.ReceiptHandleIsInvalid.Legacy
		}
		return ""
	}

	for name, client := range map[string]*sdk.Client{
		"key":            l.withKey(t, "other"),
		"tenant token":   l.withToken(t, "admin", otherTenant),
		"operator token": l.withToken(t, "admin", "*"),
	} {
		t.Run(name, func(t *testing.T) {
			runAs(t, client, withoutQueue)
			require.Error(t, q.createSource(t.Context(), client), "dead letters cannot go to another tenant")

			_, err := client.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: &q.name})
			require.NoError(t, err)
			runAs(t, client, withQueue)
		})
	}

	listed, err := owner.ListQueues(t.Context(), &sdk.ListQueuesInput{})
	require.NoError(t, err)
	require.ElementsMatch(t, []string{*q.url, *q.url + "-" + marker}, listed.QueueUrls)
	for _, o := range q.runAll(t.Context(), owner) {
		require.NoError(t, o.err, o.action)
	}
}
