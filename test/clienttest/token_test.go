package clienttest_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	. "waggle/test/clienttest"
)

const secret = "the secret of the scenarios' brokers"

func eachQueueWithTokens(t *testing.T, test func(t *testing.T, q *queue)) {
	brokers := startBrokers(t, 1, "JWT_ENABLED=true", "JWT_SECRET="+secret, "JWT_CLOCK_SKEW=0s")
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		q.client = testkit.NewClientOf(t, client.Config{URLs: q.urls, Token: testkit.SignToken(t, secret, "admin", "")})
		test(t, q)
	})
}

func TestAnExpiredTokenIsRefreshed(t *testing.T) {
	scenario(t)
	eachQueueWithTokens(t, func(t *testing.T, q *queue) {
		file := filepath.Join(t.TempDir(), "token")
		expiry := time.Now().Add(12 * time.Second) // both programs must have started by then
		expiring := writeToken(t, file, expiry)

		options := q.options(&Worker{LeaseMs: shortLeaseMs})
		options.TokenFile = file
		worker := q.subject.start(t, options)
		options.Worker = nil
		producer := q.subject.start(t, options)

		// Both cache the first token, and the worker holds a lease while it expires.
		producer.do(Command{Send: &Message{ID: "before", JSON: json.RawMessage(`{"runs":[{"block":true}]}`)}})
		producer.await(1, TokenRead)
		worker.await(1, TokenRead)
		fresh := writeToken(t, file, time.Now().Add(time.Hour))
		worker.await(1, Started)
		testkit.AwaitTime(expiry)
		worker.await(2, TokenRead)

		producer.do(Command{Send: &Message{ID: "after", JSON: json.RawMessage(`{}`)}})
		producer.await(2, Sent)
		worker.release()
		q.awaitCompleted()
		worker.stop()
		producer.finish()

		require.Equal(t, []string{"before", "after"}, idsOf(worker.seen(Started)))
		require.Empty(t, worker.seen(Cancelled))
		for _, p := range []*process{worker, producer} {
			require.GreaterOrEqual(t, len(p.seen(TokenRead)), 2)
			require.NotContains(t, p.Log.String(), expiring)
			require.NotContains(t, p.Log.String(), fresh)
		}
	})
}

func TestAWorkerRefusesAnInvalidFixedToken(t *testing.T) {
	scenario(t)
	eachQueueWithTokens(t, func(t *testing.T, q *queue) {
		options := q.options(&Worker{})
		options.Token = testkit.SignToken(t, "another secret", "read-write", "")

		worker := q.subject.start(t, options)
		worker.requireRefusal("UnauthorizedError")
		require.NotContains(t, worker.Log.String(), options.Token)
	})
}

// writeToken replaces the file atomically, and returns the token.
func writeToken(t *testing.T, file string, expiry time.Time) string {
	t.Helper()
	claims := jwt.MapClaims{"sub": "test", "role": "read-write", "exp": expiry.Unix()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	require.NoError(t, err)

	require.NoError(t, os.WriteFile(file+".new", []byte(token), 0o600))
	require.NoError(t, os.Rename(file+".new", file))
	return token
}

func TestProducersAndWorkersNeedOnlyTheirGrant(t *testing.T) {
	scenario(t)
	eachQueueWithTokens(t, func(t *testing.T, q *queue) {
		start := func(granted string, worker *Worker) *process {
			claims := jwt.MapClaims{"sub": "test", "waggle_grants": []string{granted}}
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
			require.NoError(t, err)

			options := q.options(worker)
			options.Token = token
			return q.subject.start(t, options)
		}

		producer := start("produce:"+q.name, nil)
		producer.do(Command{Send: &Message{ID: "delayed", Key: "a", DelayMs: 1, JSON: json.RawMessage(`{}`)}})
		producer.await(1, Sent)
		producer.finish()

		start("consume:"+q.name+"@other", &Worker{}).requireRefusal("ForbiddenError")

		worker := start("consume:"+q.name+"@"+group, &Worker{Filter: "@.key == 'a'"})
		worker.await(1, Ended)
		q.awaitCompleted()
		worker.stop()
	})
}
