package granttest

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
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

	t.Run("a worker ends the batch that another subject has started", func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), testkit.Timeout)
		defer stop()
		starter := sign(t, jwt.MapClaims{"sub": "starter", "waggle_grants": "produce:parts produce:done kv:batch"})
		part := client.Item{Queue: "parts", Payload: []byte("1")}
		_, err := worker.NewBatch(s.client(t, starter), "b", "done").Start(ctx, 1, time.Hour, part)
		require.NoError(t, err)

		member := s.credential(t, "consume:parts@g produce:done kv:batch")
		schedule := func(key string) string { return team{"q": "done"}.fill("POST timers " + timerOf(key)) }
		s.succeeds(t, starter, schedule("other"))
		require.Equal(t, http.StatusForbidden, s.call(t, member, schedule("other")).Status)
		require.Equal(t, http.StatusForbidden, s.call(t, s.credential(t, "produce:done"), schedule("batch:b")).Status)
		require.Contains(t, s.succeeds(t, member, "DELETE timers/done/batch:b"), `"absent"`)

		c := s.client(t, member)
		var finished error
		finish := worker.Handle(func(ctx context.Context, m worker.Message[int]) error {
			defer stop()
			finished = worker.NewBatch(c, "b", "done").Finish(ctx, m)
			return finished
		})
		config := worker.Config{
			Queue: "parts", Group: "g", Delivery: client.PerKey, Concurrency: 1, Logger: slog.New(slog.DiscardHandler),
		}
		require.NoError(t, worker.Run(ctx, c, config, finish))
		require.NoError(t, finished)
		require.Contains(t, s.succeeds(t, s.admin, "GET pop/queue/done?wait=true"), `"timedOut":false`)
	})
}
