package client

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestConfigureGroupSendsOnlyWhatIsSet(t *testing.T) {
	t.Parallel()
	f := newFake(t, http.StatusOK, `{"delivery":"key","maxInFlight":3,"ratePerSecond":0.5,"paused":true}`)
	c := newClient(t, Config{URLs: []string{f.URL}})
	want := GroupSettings{Delivery: PerKey, MaxInFlight: 3, RatePerSecond: 0.5, Paused: true}

	request := ConfigureGroupRequest{Group: "a/b", Queue: "q?", Mode: "all", MaxInFlight: new(0), Paused: new(false)}
	got, err := c.ConfigureGroup(t.Context(), request)
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, "PUT /api/v1/consumer-groups/a%2Fb/queues/q%3F", f.last(t).Method+" "+f.last(t).URI)
	require.JSONEq(t, `{"subscriptionMode":"all","maxInFlight":0,"paused":false}`, f.last(t).Body)

	got, err = c.GroupSettings(t.Context(), "", "q")
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, "GET /api/v1/consumer-groups/__QUEUE_MODE__/queues/q", f.last(t).Method+" "+f.last(t).URI)

	_, err = c.GroupSettings(t.Context(), "g", "")
	require.ErrorIs(t, err, ErrInvalid)
}

func TestAnOlderBrokerHasNoGroupSettings(t *testing.T) {
	t.Parallel()
	c := newClient(t, Config{URLs: []string{newFake(t, http.StatusMethodNotAllowed, `{"error":"x"}`).URL}})
	_, err := c.ConfigureGroup(t.Context(), ConfigureGroupRequest{Queue: "q"})
	require.ErrorIs(t, err, ErrUnsupported)

	c = newClient(t, Config{URLs: []string{newFake(t, http.StatusOK, `{}`).URL}})
	_, err = c.GroupSettings(t.Context(), "g", "q")
	require.ErrorIs(t, err, ErrUnsupported)
}
