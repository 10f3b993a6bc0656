package granttest

import (
	"net/http"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

func TestChangingTheTimerOfAnotherKey(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	owner, blind := s.credential(t, "produce:q inspect:q"), s.credential(t, "produce:q")
	readers := []string{
		s.credential(t, "produce:q inspect:q"),
		sign(t, jwt.MapClaims{"sub": "a", "role": "read-only", "waggle_grants": "produce:q"}),
		sign(t, jwt.MapClaims{"sub": "b", "role": "write-only", "waggle_grants": "inspect:q"}),
	}
	s.succeeds(t, owner, team{"q": "q"}.fill("POST timers "+timerOf("k")))
	delayed := s.succeeds(t, owner, `POST push {"items":[{"queue":"q","payload":1,"delayMs":600000}]}`)

	for _, key := range []string{"k", field(t, delayed, "timerKey")} {
		cancel := `[{"op":"cancel","queue":"q","timerKey":"` + key + `"}]`
		requests := []string{
			"DELETE timers/q/" + key, "POST timers " + cancel,
			`POST transaction {"operations":[],"timers":` + cancel + `}`,
		}
		for _, request := range requests {
			for _, reader := range readers {
				got := s.call(t, reader, request)
				require.Equal(t, http.StatusForbidden, got.Status, request)
				require.Contains(t, got.Body, "timer_not_owned")
			}
			require.Contains(t, s.succeeds(t, blind, request), `"absent"`)
		}

		c := s.client(t, readers[0])
		_, err := c.Timers(t.Context(), client.TimerCancel("q", key))
		require.ErrorIs(t, err, client.ErrForbidden)
		_, err = c.Transact(t.Context(), client.Transaction{Timers: []client.TimerOp{client.TimerCancel("q", key)}})
		require.ErrorIs(t, err, client.ErrForbidden)

		whilePending := s.succeeds(t, blind, requests[0])
		require.Contains(t, s.succeeds(t, owner, requests[0]), `"cancelled"`)
		require.Equal(t, whilePending, s.succeeds(t, blind, requests[0]))
		require.Equal(t, whilePending, s.succeeds(t, readers[0], requests[0]))
	}
}
