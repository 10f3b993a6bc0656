package api

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
)

func TestPushCauseFormats(t *testing.T) {
	t.Parallel()
	f := setup(t)
	f.push = func(context.Context, []broker.PushItem) []broker.PushResult {
		return []broker.PushResult{
			{Status: broker.Failed, Cause: fault.Cause{Reason: fault.Overloaded}},
			{Status: broker.Failed, Reason: "WG0404 limit", Cause: fault.Cause{Reason: fault.TenantLimit, Detail: "WG0404 limit"}},
		}
	}
	w := f.do("POST", "/api/v1/push", `{"items":[{"queue":"a","payload":1},{"queue":"b","payload":1}]}`,
		"User-Agent", "Go-http-client/1.1", "Accept", "application/json")
	for _, item := range []string{
		`"cause":"overloaded","reason":"overloaded"}`,
		`"cause":"tenant_limit","reason":"WG0404 limit","detail":"WG0404 limit"}`,
	} {
		require.Contains(t, w.Body.String(), `"error":"internal",`+item)
	}
}
