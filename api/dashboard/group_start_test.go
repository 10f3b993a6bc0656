package dashboard

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAGroupThatIsDeletedDuringAChangeKeepsItsStart(t *testing.T) {
	t.Parallel()
	broker := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	operator := testkit.NewClientOf(t, client.Config{URLs: []string{broker.URL}})
	address, err := url.Parse(broker.URL)
	require.NoError(t, err)

	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			_, err := operator.DeleteGroup(r.Context(), "g", "q", true)
			assert.NoError(t, err)
		}
		httputil.NewSingleHostReverseProxy(address).ServeHTTP(w, r)
	}))
	defer proxy.Close()

	for _, start := range []client.ConfigureGroupRequest{{Mode: "all"}, {From: "2020-01-02T03:04:05Z"}} {
		start.Queue, start.Group = "q", "g"
		_, err = operator.ConfigureGroup(t.Context(), start)
		require.NoError(t, err)
		before, err := operator.Delivery(t.Context(), client.DeliveryQuery{Queue: "q", Group: "g"})
		require.NoError(t, err)

		v := &visit{ctx: t.Context(), r: &http.Request{Form: url.Values{"queue": {"q"}, "group": {"g"}}}}
		v.client = testkit.NewClientOf(t, client.Config{URLs: []string{proxy.URL}})
		require.NoError(t, v.configureGroup(client.ConfigureGroupRequest{Paused: new(true)}))

		after, err := operator.Delivery(t.Context(), client.DeliveryQuery{Queue: "q", Group: "g"})
		require.NoError(t, err)
		require.Equal(t, before.Subscription, after.Subscription)

		_, err = operator.DeleteGroup(t.Context(), "g", "q", true)
		require.NoError(t, err)
	}
}
