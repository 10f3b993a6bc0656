package api

import (
	"context"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/compact"
)

func TestAJSONProducerCanStayWithOneBroker(t *testing.T) {
	t.Parallel()
	const body = `{"items":[{"queue":"bills","payload":1}]}`
	f := setup(t)
	pushes := 0
	f.push = func(context.Context, []broker.PushItem) []broker.PushResult {
		pushes++
		return []broker.PushResult{{Status: broker.Buffered}}
	}

	instance := f.do("POST", "/api/v1/push", body).Header().Get(compact.BrokerHeader)
	require.NotEmpty(t, instance)

	same := f.do("POST", "/api/v1/push", body, compact.IfBrokerHeader, instance)
	require.Equal(t, http.StatusCreated, same.Code)

	other := f.do("POST", "/api/v1/push", body, compact.IfBrokerHeader, "another")
	require.Equal(t, http.StatusMisdirectedRequest, other.Code)
	require.Equal(t, 2, pushes)
}
