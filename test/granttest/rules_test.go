package granttest

import (
	"net/http"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestGrantsConfineATeam(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	mine, theirs := s.newTeam(t, "shop.mine"), s.newTeam(t, "shop.theirs")
	owner := s.credential(t, "manage:shop.mine")

	t.Run("one forbidden item refuses the whole request", func(t *testing.T) {
		s.refuses(t, owner, `POST push {"items":[`+mine.fill(item)+`,`+theirs.fill(item)+`]}`)
		s.refuses(t, owner, `POST ack/batch {"consumerGroup":"g","acknowledgments":[{`+mine.fill(ack)+`},{`+
			theirs.fill(ack)+`}],"pop":{"queue":"shop.mine","consumerGroup":"unborn"}}`)
		s.refuses(t, owner, "DELETE consumer-groups/g")

		require.Contains(t, s.succeeds(t, owner, "GET resources/queues/shop.mine/depth?group=g"),
			`"group":"g","pending":1,"processing":1`)
		require.NotContains(t, s.succeeds(t, owner, "GET consumer-groups"), "unborn")
	})

	t.Run("a refused extension is rolled back", func(t *testing.T) {
		s.refuses(t, owner, theirs.fill(`POST lease/{lease}/extend {"seconds":864000}`))
		testkit.AwaitSQL(t, testkit.ConnectTo(t, s.database),
			"not exists (select from waggle.cursor where lease_expires_at > now() + interval '1 day')")
	})

	t.Run("an ID of another queue does not count under a granted name", func(t *testing.T) {
		for _, request := range []string{
			"GET " + mine.fill(jobs) + "/status?id={message}", "POST " + mine.fill(jobs) + `/cancel {"id":"{message}"}`,
		} {
			require.Equal(t, http.StatusNotFound, s.call(t, owner, theirs.fill(request)).Status)
		}
		theirLease := theirs.fill(`POST ack {"consumerGroup":"jobs","leaseId":"{jobLease}",`)
		got := s.call(t, owner, theirLease+mine.fill(ack)+"}")
		require.Contains(t, got.Body, `"success":false`)
	})

	t.Run("a pop by namespace leaves other queues alone", func(t *testing.T) {
		const pop = "GET pop?namespace=shop&subscriptionMode=all&autoAck=true&consumerGroup="
		consumer := s.credential(t, "consume:shop.mine@wild consume:shop.theirs@tame")
		require.Contains(t, s.succeeds(t, consumer, pop+"wild"), mine["partition"])
		require.Empty(t, s.succeeds(t, consumer, pop+"wild&wait=true&timeout=100"))
		require.NotContains(t, s.succeeds(t, s.admin, "GET consumer-groups/wild"), "theirs")
		require.Equal(t, "consume:*@g", s.refuses(t, consumer, pop+"g"))
	})

	t.Run("a producer has only its own timers", func(t *testing.T) {
		producer := s.credential(t, "produce:shop.mine")
		s.succeeds(t, producer, mine.fill("POST timers "+timerOf("own")))
		require.Contains(t, s.succeeds(t, producer, "GET timers/shop.mine/own"), `"found":true`)
		require.Contains(t, s.succeeds(t, producer, "GET timers/shop.mine/theirs"), `"found":false`)
		require.Contains(t, s.succeeds(t, producer, "DELETE timers/shop.mine/theirs"), `"absent"`)

		for _, request := range []string{
			"POST timers " + timerOf("theirs"), `POST transaction {"operations":[],"timers":` + timerOf("theirs") + "}",
		} {
			require.Equal(t, http.StatusForbidden, s.call(t, producer, mine.fill(request)).Status)
		}
		require.Contains(t, s.succeeds(t, owner, "DELETE timers/shop.mine/theirs"), `"ok":true`)
	})

	t.Run("a schedule that is created at the same moment is not taken over", func(t *testing.T) {
		conn := testkit.ConnectTo(t, s.database)
		testkit.RunSQL(t, conn, "begin")
		testkit.RunSQL(t, conn, "update waggle.schedule set name = 'raced' where name = 'shop.theirs'")

		status := make(chan int, 1)
		go func() {
			got, _ := testkit.TryCall(t.Context(), http.MethodPut, s.url+"/api/v1/schedules/raced",
				`{"cron":"0 0 29 2 *","queue":"shop.mine"}`, "Authorization", owner)
			status <- got.Status
		}()
		testkit.AwaitSQL(t, conn, "exists (select from pg_locks where pg_backend_pid() = any(pg_blocking_pids(pid)))")
		testkit.RunSQL(t, conn, "commit")
		require.Equal(t, http.StatusForbidden, <-status)
	})

	t.Run("grants add to roles", func(t *testing.T) {
		token := sign(t, jwt.MapClaims{"role": "write-only", "waggle_grants": "inspect:shop.mine kv:a"})
		const transaction = `POST transaction {"operations":[{"type":"push","queue":"any"}]}`
		s.succeeds(t, token, transaction)
		s.succeeds(t, token, "GET resources/queues/shop.mine")
		s.refuses(t, token, "GET resources/queues/shop.theirs")

		for _, claim := range []any{nil, 7, []string{"manage:*", "typo"}} {
			got := s.call(t, sign(t, jwt.MapClaims{"role": "write-only", "waggle_grants": claim}), transaction)
			require.Equal(t, http.StatusForbidden, got.Status, claim)
		}
	})
}
