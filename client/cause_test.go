package client

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/fault"
)

func TestPushCauseAfterFailover(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		first, want string
		requests    int32
	}{
		{fault.DatabaseUnreachable, fault.Overloaded, 2},
		{fault.OutcomeUnknown, fault.OutcomeUnknown, 2},
		{fault.TenantLimit, fault.TenantLimit, 1},
	} {
		var requests atomic.Int32
		respond := func(w http.ResponseWriter, _ *http.Request) {
			reason := fault.Overloaded
			if requests.Add(1) == 1 {
				reason = test.first
			}
			fmt.Fprintf(w, `[{"status":"failed","reason":%q}]`, reason)
		}
		c := newClient(t, Config{URLs: []string{newFakeFunc(t, respond).URL, newFakeFunc(t, respond).URL}})
		_, err := c.Push(t.Context(), []Item{{Queue: "q"}})
		require.Equal(t, test.want, CauseOf(err).Reason)
		require.Equal(t, test.requests, requests.Load())
	}
}

func TestServerErrorShowsCause(t *testing.T) {
	t.Parallel()
	f := newFake(t, 500, `{"error":"pool","reason":"database_unreachable"}`)
	_, err := newClient(t, Config{URLs: []string{f.URL}, Rounds: 1}).Pop(t.Context(), PopRequest{Queue: "q"})
	require.ErrorContains(t, err, "500 Internal Server Error: database unreachable")
	require.Equal(t, fault.DatabaseUnreachable, CauseOf(err).Reason)
}
