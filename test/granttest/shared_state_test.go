package granttest

import (
	"net/http"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
)

func TestGrantsCoverReplaysAndSharedTimers(t *testing.T) {
	t.Parallel()
	s := newSite(t)

	t.Run("pending replays show only to those who may inspect them", func(t *testing.T) {
		const lagging = "GET consumer-groups/lagging?minLagSeconds=0"
		theirs := s.newTeam(t, "theirs")
		s.succeeds(t, s.admin, theirs.fill("POST "+jobs+"/dead-letter"+job))
		letter := field(t, s.succeeds(t, s.admin, "GET dlq?queue=theirs&consumerGroup=jobs"), "id")
		s.succeeds(t, s.admin, "POST dlq/"+letter+"/replay/group")

		require.Contains(t, s.succeeds(t, s.credential(t, "inspect:theirs"), lagging), "theirs")
		require.NotContains(t, s.succeeds(t, s.credential(t, "inspect:mine"), lagging), "theirs")
	})

	t.Run("a producer without a subject reads no timer", func(t *testing.T) {
		s.succeeds(t, sign(t, jwt.MapClaims{"role": "admin"}), team{"q": "later"}.fill("POST timers "+timerOf("k")))
		producer := sign(t, jwt.MapClaims{"waggle_grants": "produce:later"})
		require.Equal(t, "inspect:later", s.refuses(t, producer, "GET timers/later/k"))
	})

	t.Run("a worker of release 0.7.0 ends the batch that another subject has started", func(t *testing.T) {
		starter := sign(t, jwt.MapClaims{"sub": "starter", "waggle_grants": "produce:parts produce:done kv:batch"})
		member := s.credential(t, "consume:parts@g produce:done kv:batch")
		schedule := func(key string) string { return team{"q": "done"}.fill("POST timers " + timerOf(key)) }
		s.succeeds(t, starter, schedule("batch:b"))
		s.succeeds(t, starter, schedule("other"))
		require.Equal(t, http.StatusForbidden, s.call(t, member, schedule("other")).Status)
		require.Equal(t, http.StatusForbidden, s.call(t, s.credential(t, "produce:done"), schedule("batch:b")).Status)
		require.Contains(t, s.succeeds(t, member, "DELETE timers/done/batch:b"), `"absent"`)
		require.Contains(t, s.succeeds(t, member, schedule("batch:b")), `"rescheduled"`)
	})
}
