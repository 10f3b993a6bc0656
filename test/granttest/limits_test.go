package granttest

import (
	"net/http"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

const (
	nameLimit = `POST tasks/register {"app":"app","worker":"w",` +
		`"tasks":[{"name":"t","limits":[{"name":"api","rate":1}]}]}`
	listLimits = "GET tasks/limits?app=app"
	setLimit   = `POST tasks/limits/set {"app":"app","name":"api","rate":2}`
	resetLimit = `POST tasks/limits/reset {"app":"app","name":"api"}`
	holdLimit  = `POST tasks/limits/hold {"app":"app","name":"api","durationMs":1}`
)

func TestSharedLimitsNeedManageForAllQueues(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	weak := s.credential(t, otherGrants+"produce:app.* consume:app.* inspect:app.*")
	partial := s.credential(t, "manage:app.high manage:app.normal")
	writeOnly := sign(t, jwt.MapClaims{"sub": "w", "role": "write-only"})
	readOnly := sign(t, jwt.MapClaims{"sub": "r", "role": "read-only"})

	for _, request := range []string{nameLimit, setLimit, resetLimit} {
		require.Equal(t, "manage:app.high", s.refuses(t, weak, request))
		require.Equal(t, "manage:app.low", s.refuses(t, partial, request))
		s.refuses(t, writeOnly, request)
		require.Equal(t, http.StatusForbidden, s.call(t, readOnly, request).Status)
		s.succeeds(t, s.credential(t, "manage:app.*"), request)
	}
}

func TestAHoldNeedsConsumeAndTheListInspect(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.succeeds(t, s.admin, declareApp)
	s.succeeds(t, s.admin, nameLimit)

	weak := s.credential(t, otherGrants+"produce:app.* inspect:app.* consume:app.*@other")
	require.Equal(t, "consume:app.*@tasks", s.refuses(t, weak, holdLimit))
	s.refuses(t, sign(t, jwt.MapClaims{"sub": "w", "role": "write-only"}), holdLimit)
	s.succeeds(t, s.credential(t, "consume:app.low@tasks"), holdLimit)

	partial := s.credential(t, otherGrants+"consume:app.* inspect:app.high inspect:app.normal")
	require.Equal(t, "inspect:app.low", s.refuses(t, partial, listLimits))
	require.Contains(t, s.succeeds(t, s.credential(t, "inspect:app.*"), listLimits), `"api"`)
	s.succeeds(t, sign(t, jwt.MapClaims{"sub": "r", "role": "read-only"}), listLimits)
}
