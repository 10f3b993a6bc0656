package task_test

import (
	"context"
	"errors"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace/noop"

	"waggle/client/task"
	"waggle/client/worker"
)

func attributesOf(span sdktrace.ReadOnlySpan) map[string]string {
	attributes := map[string]string{}
	for _, pair := range span.Attributes() {
		attributes[string(pair.Key)] = pair.Value.String()
	}
	return attributes
}

// This test is not parallel, because it sets the global tracer provider.
func TestSpansFollowTheMessagingConventions(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	t.Cleanup(func() { otel.SetTracerProvider(noop.NewTracerProvider()) })

	name := uuid.NewString()
	app := newApp(name, clientWith(t, newToken("manage:*", "produce:*", "consume:*", "inspect:*")))
	_, typed := strconv.Atoi("x")
	failing := task.Define(app, "fail", func(ctx context.Context, _ task.None) (any, error) {
		errs := []error{worker.Snooze(0), worker.RetryAfter(0, typed), errors.New("no")}
		if attempt := task.Current(ctx).Attempt; attempt <= len(errs) {
			return nil, errs[attempt-1]
		}
		panic("boom")
	}, atOnce, task.Retries(2))
	slow := task.Define(app, "slow", func(ctx context.Context, _ task.None) (any, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}, task.Timeout(time.Millisecond), task.Retries(0))
	started, cancelSent := make(chan struct{}), make(chan struct{})
	unwanted := task.Define(app, "unwanted", func(ctx context.Context, _ task.None) (any, error) {
		close(started)
		<-cancelSent
		err := task.Current(ctx).Progress("started") // its response tells of the cancellation
		<-ctx.Done()
		return nil, errors.Join(err, ctx.Err())
	})
	work(t, app)

	ctx, sender := otel.Tracer("test").Start(t.Context(), "request")
	job := must(failing.Submit(ctx, task.None{}))
	status := must(job.Wait(ctx))
	require.Error(t, failureOf(t, must(slow.Submit(ctx, task.None{}))))
	cancelled := must(unwanted.Submit(ctx, task.None{}))
	<-started
	must(cancelled.Cancel(ctx))
	close(cancelSent)
	require.Error(t, failureOf(t, cancelled))

	var types []string
	for _, span := range spans.Ended() {
		errorType, isSet := attributesOf(span)["error.type"]
		require.Equal(t, isSet, span.Status().Code == codes.Error)
		types = append(types, errorType)
	}
	require.Equal(t, []string{"", "strconv.NumError", "_OTHER", "panic", "timeout", ""}, types)

	first := spans.Ended()[0]
	server := must(url.Parse(broker.URL()))
	attributes := attributesOf(first)
	require.NotEmpty(t, attributes["messaging.message.id"])
	delete(attributes, "messaging.message.id")
	require.Equal(t, map[string]string{
		"messaging.system":                   "waggle",
		"messaging.operation.name":           "process",
		"messaging.operation.type":           "process",
		"messaging.destination.name":         name + ".normal",
		"messaging.destination.partition.id": status.Partition,
		"messaging.consumer.group.name":      "tasks",
		"server.address":                     server.Hostname(),
		"server.port":                        server.Port(),
		"waggle.task":                        "fail",
		"waggle.attempt":                     "1",
	}, attributes)
	require.Equal(t, sender.SpanContext().SpanID(), first.Links()[0].SpanContext.SpanID())
}
