package connector

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// parseTransform reads a source's transform. Its program returns the variables, or else failure.
func parseTransform(text string, failure error) (*Transform, Limits, error) {
	var limits Limits
	compile := func(_ string, given Limits) (Program, error) {
		limits = given
		return func(_ context.Context, _, variables []byte) ([]byte, error) { return variables, failure }, nil
	}
	getenv := func(name string) string { return map[string]string{"REGION": "eu", "a": "wrong"}[name] }

	file := "sources:\n  s:\n    type: http\n    queue: q\n    transform: " + text
	f, errs := parse([]byte(file), getenv, WithCompiler(compile))
	return f.Sources["s"].Transform, limits, errors.Join(errs...)
}

func TestATransformHasAShortAndALongForm(t *testing.T) {
	t.Parallel()
	short, limits, err := parseTransform(`${a:-b} & ${a} & "${REGION}${ZONE:-1}"`, nil)
	require.NoError(t, err)
	require.Equal(t, Expression(`${a:-b} & ${a} & "eu1"`), short.Expression)
	require.Equal(t, OnErrorFail, short.Choice())
	require.Equal(t, Limits{Time: 100 * time.Millisecond, Depth: 100, OutputBytes: 16 << 20}, limits)

	const allKeys = `{expression: a, timeoutMs: 5, maxDepth: 6, maxOutputBytes: 7, onError: dead}`
	long, limits, err := parseTransform(allKeys, nil)
	require.NoError(t, err)
	require.Equal(t, OnErrorDead, long.Choice())
	require.Equal(t, Limits{Time: 5 * time.Millisecond, Depth: 6, OutputBytes: 7}, limits)
}

func TestBadTransformsAreReported(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{onError: skip}`:                        "transform.expression",
		`${UNSET}`:                               "UNSET is not set",
		`{expression: a, timeoutMs: 5001}`:       "at most 5000",
		`{expression: a, maxDepth: 10001}`:       "at most 10000",
		`{expression: a, maxOutputBytes: 17MiB}`: "at most 16MiB",
		fmt.Sprintf("a%065536d", 0):              "at most 64 KiB",
	} {
		_, _, err := parseTransform(text, nil)
		require.ErrorContains(t, err, want)
	}

	_, errs := parse([]byte("sources: {s: {type: http, queue: q, transform: a}}"), func(string) string { return "" })
	require.ErrorContains(t, errors.Join(errs...), "no JSONata engine")
}

func TestExpressionsSeeNoCredentials(t *testing.T) {
	t.Parallel()
	transform, _, err := parseTransform("a", nil)
	require.NoError(t, err)

	headers := map[string]string{"X-Event": "e", "Authorization": "1", "Cookie": "2", "X-Shopify-Hmac-Sha256": "3"}
	outcome, err := transform.Apply(t.Context(), []byte("1"), Variables{Headers: headers})
	require.NoError(t, err)
	require.JSONEq(t, `{"headers":{"x-event":"e"}}`, string(outcome.Body))
}

func TestAnUnavailableEngineIsNoFailureOfTheMessage(t *testing.T) {
	t.Parallel()
	transform, _, err := parseTransform("{expression: a, onError: skip}", ErrEngineUnavailable)
	require.NoError(t, err)

	_, err = transform.Apply(t.Context(), []byte("1"), Variables{})
	require.ErrorIs(t, err, ErrEngineUnavailable)
	require.Zero(t, transform.Failures())
}

func TestTheLimitsOfEveryTransformReachTheEngine(t *testing.T) {
	t.Parallel()
	const file = `
outboxes:
  o: {routes: [{topicPattern: t, queues: [q], transform: &t {expression: a, timeoutMs: 5, maxDepth: 6,
      maxOutputBytes: 7}}]}
sources:
  h: {type: http, queue: q, transform: *t}
  k: {type: kafka, queue: q, bootstrapServers: k, topics: [t], groupId: g, transform: *t}
  n: {type: nats, queue: q, servers: n, stream: s, durable: d, transform: *t}
  r: {type: rabbitmq, queue: q, connectionUrl: "amqp://r", queueName: q, transform: *t}
destinations:
  h: {type: http, queue: q, baseUrl: "http://h", transform: *t}
  k: {type: kafka, queue: q, bootstrapServers: k, topic: t, transform: *t}
  n: {type: nats, queue: q, servers: n, subject: s, transform: *t}
  r: {type: rabbitmq, queue: q, url: "amqp://r", transform: *t}
  i: {type: inbox, queue: q, transform: *t}`

	compiled := map[Limits]int{}
	_, errs := parse([]byte(file), noVariables, WithCompiler(func(_ string, limits Limits) (Program, error) {
		compiled[limits]++
		return nil, nil
	}))
	require.Empty(t, errs)
	require.Equal(t, map[Limits]int{{Time: 5 * time.Millisecond, Depth: 6, OutputBytes: 7}: 10}, compiled)
}
