package client

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client/internal/routing"
	"waggle/fault"
)

func TestUnreadableMessagesDoNotMarkABrokerAsDown(t *testing.T) {
	t.Parallel()
	for _, reason := range []string{fault.ObjectStoreUnavailable, fault.ObjectDamaged} {
		body := fmt.Sprintf(`{"error":"unreadable","code":%[1]q,"reason":%[1]q}`, reason)
		broker := newFake(t, http.StatusServiceUnavailable, body)
		second := newFake(t, http.StatusServiceUnavailable, body)
		c := newClient(t, Config{URLs: []string{broker.URL, second.URL}, Rounds: 1})
		passOver(c, 1)

		_, err := c.Pop(t.Context(), PopRequest{Queue: "q", AutoAck: true})
		require.Equal(t, reason, CauseOf(err).Reason)
		require.NotErrorIs(t, err, ErrOutcomeUnknown)
		require.Equal(t, fault.Retryable(reason), errors.Is(err, ErrUnavailable))
		require.Equal(t, c.router.Configured()[0], c.router.Choose(routing.Wish{First: second.URL}, nil))
	}
}
