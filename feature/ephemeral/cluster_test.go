package ephemeral_test

import (
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestEphemeralQueuesSpanBrokers(t *testing.T) {
	longtest.SkipIfShort(t)
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			t.Parallel()
			const secret, partitions = "a long and random secret for this test", 60
			ctx, tenant, server := t.Context(), uuid.NewString(), pgtest.NewServer(t, nil)
			c := testkit.StartCluster(
				t,
				pgtest.New(t, pgtest.On(server)).URL,
				3,
				"WAGGLE_MESH="+mesh,
				"JWT_ENABLED=true",
				"WAGGLE_PUBLIC_METRICS=true",
				"JWT_SECRET="+secret,
				"WAGGLE_TENANCY_HEADER=true",
				"WAGGLE_TRUSTED_PROXY=true",
			)
			as := func(broker int, role, tenant string) client.EphemeralQueue {
				token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": role}).SignedString([]byte(secret))
				require.NoError(t, err)
				config := client.Config{URLs: []string{c[broker].URL}, Token: token, Tenant: tenant}
				return testkit.NewClientOf(t, config).Ephemeral("a/b c")
			}
			producer, consumer := as(0, "write-only", tenant), as(1, "read-write", tenant)
			options := client.EphemeralOptions{RetryLimit: 1, LeaseSeconds: 3600}
			require.NoError(t, consumer.Configure(ctx, options))
			if mesh == "on" {
				c.AwaitMesh(t)
				require.NoError(t, consumer.Configure(ctx, options))
				server.Stop() // messages need no database
				defer server.Start()
			}
			_, err := producer.Pop(ctx, client.EphemeralPop{})
			require.ErrorIs(t, err, client.ErrForbidden)

			var ids []string
			for i := range partitions {
				pushed := make(chan error)
				time.AfterFunc(5*time.Millisecond, func() { pushed <- producer.Push(ctx, fmt.Sprint(i), fmt.Append(nil, i)) })
				got, err := consumer.Pop(ctx, client.EphemeralPop{Group: "g", Wait: testkit.Timeout})
				require.NoError(t, errors.Join(err, <-pushed))
				require.Equal(t, fmt.Sprint(i), string(got[0].Payload))
				ids = append(ids, got[0].ID)
			}
			depth, err := as(2, "read-only", tenant).Depth(ctx, "g")
			require.NoError(t, err)
			require.EqualValues(t, partitions, depth)
			_, err = as(2, "read-only", uuid.NewString()).Depth(ctx, "g")
			require.ErrorIs(t, err, client.ErrNotFound)

			lost := int(c[2].Metric(t, `waggle_ephemeral_messages_total{event="pushed"}`))
			c[2].Signal(syscall.SIGTERM)
			c[2].ExitCode(t, testkit.Timeout)
			testkit.Eventually(t, "the owner has left", func() bool {
				_, err := consumer.Depth(ctx, "g")
				return err == nil
			})
			outcomes, err := consumer.Ack(ctx, "g", client.Retry, ids...)
			require.NoError(t, err)
			counts := map[string]int{}
			for _, outcome := range outcomes {
				counts[outcome]++
			}
			require.Equal(t, map[string]int{"stale": lost, "acked": partitions - lost}, counts)
		})
	}
}

func TestEphemeralCommands(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t).URL, 1)[0]
	s := testkit.Shell{T: t, URL: m.URL}
	s.Run(0, "", "ephemeral configure q --max-length 2")
	s.Run(0, "", "ephemeral push q 1")
	m.Kill()
	m.Restart(t)
	require.Regexp(t, `q +declared +0 `, s.Run(0, "", "ephemeral list"))
	s.Run(0, "", "ephemeral push q [1,2] 3")
	require.Contains(t, s.Run(1, "", "ephemeral push q 4"), "queue_full")
	require.Contains(t, s.Run(0, "", "ephemeral pop q --limit 1"), `"payload":[1,2]`)
	require.Equal(t, "dropped 1\n", s.Run(0, "", "ephemeral reset q"))
	s.Run(0, "", "ephemeral delete q")
	s.Run(1, "", "ephemeral delete q")
	s.Run(0, "", "ephemeral switch off")
	require.Contains(t, s.Run(1, "", "ephemeral push q 1"), "switched off")
}

func TestOnePopRegistersAnEphemeralGroupOnAllBrokers(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), testkit.StartCluster(t, pgtest.New(t).URL, 2)
	c.AwaitMesh(t)
	q := testkit.NewClient(t, c[0].URL).Ephemeral("q")
	require.NoError(t, q.Configure(ctx, client.EphemeralOptions{MaxLength: 5}))
	fill := func() (pushed int) {
		for i := range 60 {
			if status := testkit.PostInbound(
				t,
				c[0].URL+"/api/v1/ephemeral/push",
				fmt.Sprintf(`{"queue":"q","partition":"%d","messages":[{"payload":1}]}`, i),
			); status == 201 {
				pushed++
			}
		}
		return pushed
	}
	require.Equal(t, 10, fill())
	_, err := q.Pop(ctx, client.EphemeralPop{Group: "slow", Batch: 1})
	require.NoError(t, err)
	_, err = q.Pop(ctx, client.EphemeralPop{Group: "fast", Batch: 10, AutoAck: true})
	require.NoError(t, err)
	require.Zero(t, fill(), "both brokers keep their messages for the slow group")
}
