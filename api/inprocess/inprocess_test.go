package inprocess_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/inprocess"
	"waggle/broker"
	"waggle/client"
	"waggle/internal/testkit/featuretest"
)

func running() error { return nil }

func stopped() error { return client.ErrClosed }

func TestDirectActsOnlyForItsTenant(t *testing.T) {
	t.Parallel()
	ctx, plane := t.Context(), featuretest.New(t)
	mine := inprocess.Direct{Broker: plane.Env.Broker, Tenant: uuid.New(), MaxBytes: 6, Stopped: running}
	theirs := mine
	theirs.Tenant = broker.DefaultTenant

	_, err := theirs.Push(ctx, []client.Item{{Queue: "q", Payload: []byte(`"else"`)}}, false)
	require.NoError(t, err)
	_, err = mine.Push(ctx, []client.Item{{Queue: "q", Payload: []byte(`"mine"`)}}, false)
	require.NoError(t, err)
	require.Equal(t, []string{`"else"`}, plane.Consume(t, theirs.Tenant, "q"))

	got, err := mine.Pop(ctx, client.PopRequest{Queue: "q", Lease: time.Hour})
	require.NoError(t, err)
	require.NotNil(t, got)
	require.Len(t, got.Messages, 1)
	require.Equal(t, `"mine"`, string(got.Messages[0].Data))

	for _, caller := range []inprocess.Direct{theirs, mine} {
		owner := caller.Tenant == mine.Tenant
		extension, err := caller.Extend(ctx, got.LeaseID, time.Hour)
		require.NoError(t, err)
		require.Equal(t, owner, extension.Success)

		ack := got.Messages[0].Ack()
		ack.LeaseID = uuid.NewString()
		results, err := caller.Ack(ctx, "", []client.Ack{ack})
		require.NoError(t, err)
		require.False(t, results[0].Success, "the ack names another lease")

		results, err = caller.Ack(ctx, "", []client.Ack{got.Messages[0].Ack()})
		require.NoError(t, err)
		require.Equal(t, owner, results[0].Success)
	}
}

// The broker is nil, so a request that passed the checks would panic.
func TestDirectChecksRequestsBeforeItCallsTheBroker(t *testing.T) {
	t.Parallel()
	ctx, d := t.Context(), inprocess.Direct{MaxBytes: 4, Stopped: stopped}
	push := func(first, second string) error {
		_, err := d.Push(ctx, []client.Item{{Payload: []byte(first)}, {Payload: []byte(second)}}, false)
		return err
	}
	require.ErrorIs(t, push("12", "345"), client.ErrTooLarge)
	require.ErrorIs(t, push("12", "{"), client.ErrInvalid)
	require.ErrorIs(t, push("12", "34"), client.ErrClosed)

	_, err := d.Pop(ctx, client.PopRequest{Queue: "q", Group: strings.Repeat("g", 1025)})
	require.ErrorIs(t, err, client.ErrInvalid)
	_, err = d.Pop(ctx, client.PopRequest{Queue: "q"})
	require.ErrorIs(t, err, client.ErrClosed)

	_, err = d.Ack(ctx, "", []client.Ack{{Status: "unknown"}})
	require.ErrorIs(t, err, client.ErrInvalid)
	_, err = d.Ack(ctx, "", []client.Ack{{}})
	require.ErrorIs(t, err, client.ErrClosed)
}

func TestTransportReturnsTheResponseUnlessStoppedOrCancelled(t *testing.T) {
	t.Parallel()
	transport := inprocess.Transport{Handler: http.NotFoundHandler(), Stopped: running}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	request := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)

	response, err := transport.RoundTrip(request)
	require.NoError(t, err)
	defer func() { require.NoError(t, response.Body.Close()) }()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusNotFound, response.StatusCode)
	require.Equal(t, "404 page not found\n", string(body))

	cancel()
	_, err = transport.RoundTrip(request)
	require.ErrorIs(t, err, context.Canceled)

	transport.Stopped = stopped
	_, err = transport.RoundTrip(request)
	require.ErrorIs(t, err, client.ErrClosed)
}
