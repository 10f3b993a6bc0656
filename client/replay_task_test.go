package client_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestAnOlderBrokerCannotIgnoreTheTask(t *testing.T) {
	t.Parallel()
	c := replayClient(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/api/v1/dlq/replay":
			http.Error(w, `{"error":"unknown field \"task\": the fields are queue"}`, http.StatusBadRequest)
		case "/api/v1/resources/dead-letters":
			t.Error("the dead letters of every task were listed")
		default:
			http.Error(w, `{"error":"Not Found","code":"no_such_route"}`, http.StatusNotFound)
		}
	})

	_, err := c.ReplayDeadLetters(t.Context(), client.ReplayManyRequest{Queue: "q", Task: "resize"})
	require.ErrorContains(t, err, `unknown field "task"`)
	_, err = c.Admin().SearchDeadLetters(t.Context(), client.DeadLetterSearch{Task: "resize"})
	require.ErrorIs(t, err, client.ErrUnsupported)
}
