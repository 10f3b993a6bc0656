package nats

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit/longtest"
)

func TestADeliveryIsHeldWhileStoreBlocks(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putDurable(jetstream.ConsumerConfig{AckWait: 60 * time.Millisecond, MaxDeliver: 5})
	acks, err := server.js.Conn().SubscribeSync("$JS.ACK.>")
	require.NoError(t, err)
	server.publish("s.a", "1")

	source := start(t, server.source(""))
	await(source, source.received)
	for range 20 {
		ack, err := acks.NextMsg(testTimeout)
		require.NoError(t, err)
		require.Equal(t, "+WPI", string(ack.Data))
	}
	require.Equal(t, 5, server.durable().Config.MaxDeliver)
}

func TestProgressIsPacedByTheShortestRedeliveryDelay(t *testing.T) {
	t.Parallel()
	backOff := []time.Duration{time.Minute, 300 * time.Millisecond, time.Hour}
	for want, config := range map[time.Duration]jetstream.ConsumerConfig{
		200 * time.Millisecond: {AckWait: 600 * time.Millisecond},
		100 * time.Millisecond: {AckWait: time.Minute, BackOff: backOff},
		time.Second:            {AckWait: time.Hour},
		time.Millisecond:       {AckWait: 1},
	} {
		require.Equal(t, want, progressInterval(config))
	}
}

func TestThreeBrokersLoseNothingInAnOutageOfTwoMinutes(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := newServer(t)
	server.putDurable(jetstream.ConsumerConfig{AckWait: 2 * time.Second, MaxDeliver: 5, MaxAckPending: 2})
	for i := range 100 {
		server.publish("s.a", fmt.Sprint(i))
	}

	outage, endOutage := context.WithTimeout(t.Context(), 2*time.Minute)
	defer endOutage()
	stored := make(chan string, 1000)
	store := func(_ context.Context, messages []connector.Message) error {
		for _, m := range messages {
			<-outage.Done()
			stored <- string(m.Body)
		}
		return nil
	}

	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	var brokers sync.WaitGroup
	defer brokers.Wait()
	defer cancel()
	for range 3 {
		brokers.Go(func() { _ = Driver.Consume(ctx, server.source(""), store) })
	}

	seen := map[string]bool{}
	for len(seen) < 100 && ctx.Err() == nil {
		select {
		case body := <-stored:
			seen[body] = true
		case <-ctx.Done():
		}
	}
	require.Len(t, seen, 100)
	t.Logf("%d deliveries", server.durable().Delivered.Consumer)
}

func TestRestartsDuringAnOutageDoNotExhaustMaxDeliver(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 5} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			t.Parallel()
			server := newServer(t)
			server.putDurable(jetstream.ConsumerConfig{
				Description: "the operator's", AckWait: time.Hour, MaxDeliver: limit, MaxAckPending: 1,
			})
			want := server.durable().Config
			server.publish("s.a", "1")
			server.publish("s.a", "2")

			for range limit + 1 {
				source := start(t, server.source(""))
				require.Equal(t, "1", string(await(source, source.received).Body))
				source.stop()
			}

			source := start(t, server.source(""))
			require.Equal(t, "1", string(source.next().Body))
			require.Equal(t, "2", string(source.next().Body))
			want.MaxDeliver = -1
			require.Equal(t, want, server.durable().Config)
		})
	}
}

func TestADeliveryLimitThatCannotBeRemovedIsReported(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	server := newServer(t, "$JS.API.CONSUMER.CREATE.>")
	server.putDurable(jetstream.ConsumerConfig{MaxDeliver: 1})
	server.publish("s.a", "1")

	source := start(t, server.source(""))
	require.Equal(t, "1", string(source.next().Body))
	problem := await(source, source.problems)
	require.ErrorContains(t, problem, "MaxDeliver 1 can drop")
	require.ErrorIs(t, problem, nats.ErrPermissionViolation)
}

func TestAnEmptyMessageWithAStatusHeaderIsStored(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	statuses := []string{"shipped", "100", "404", "408", "409", "503"}
	for _, status := range statuses {
		_, err := server.js.PublishMsg(t.Context(), &nats.Msg{Subject: "s.a", Header: nats.Header{"Status": {status}}})
		require.NoError(t, err)
	}
	server.publish("s.a", "1")

	source := start(t, server.source(""))
	for _, status := range statuses {
		m := source.next()
		require.Equal(t, status, m.Header.Get("Status"))
		require.Empty(t, m.Body)
	}
	require.Equal(t, "1", string(source.next().Body))
}

func TestRepeatedHeadersGiveOneID(t *testing.T) {
	t.Parallel()
	delivery := &nats.Msg{Header: nats.Header{"Nats-Msg-Id": {"a", "b"}, "nats-msg-id": {"c"}}}
	for range 50 {
		require.Equal(t, "a", message(delivery, &nats.MsgMetadata{}).ID)
	}
}

func TestAnIdleSourceClearsItsStatus(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putDurable(jetstream.ConsumerConfig{FilterSubject: "s.*", MaxRequestExpires: 10 * time.Millisecond})

	err := Driver.Consume(t.Context(), server.source(""), func(_ context.Context, messages []connector.Message) error {
		return fmt.Errorf("stored %d messages", len(messages))
	})
	require.ErrorContains(t, err, "stored 0 messages")
}

func TestAChangedFilterIsRefusedUntilTheDurableMatches(t *testing.T) {
	t.Parallel()
	for _, filters := range [][2]string{{"s.a", "s.b"}, {"s.a", ""}, {"", "s.b"}} {
		t.Run(fmt.Sprint(filters), func(t *testing.T) {
			t.Parallel()
			server := newServer(t)
			server.publish("s.a", "1")
			source := start(t, server.source(filters[0]))
			source.next()
			require.Eventually(
				t,
				func() bool { return server.durable().NumAckPending == 0 },
				testTimeout,
				time.Millisecond,
			)
			source.stop()

			require.ErrorContains(t, refusal(t, server.source(filters[1])), "nats consumer edit")

			config := server.durable().Config
			config.FilterSubject = filters[1]
			server.putDurable(config)
			source = start(t, server.source(filters[1]))
			server.publish("s.b", "2")
			require.Equal(t, "2", string(source.next().Body))
		})
	}
}

func TestAnOperatorsDurableKeepsItsFilter(t *testing.T) {
	t.Parallel()
	for filter, config := range map[string]jetstream.ConsumerConfig{
		"":    {FilterSubjects: []string{"s.b", "s.c"}},
		"s.b": {FilterSubjects: []string{"s.b"}},
	} {
		server := newServer(t)
		server.putDurable(config)
		before := server.durable().Config
		server.publish("s.a", "1")
		server.publish("s.b", "2")

		require.Equal(t, "2", string(start(t, server.source(filter)).next().Body))
		require.Equal(t, before, server.durable().Config)
	}
}

func TestASourceThatCannotReceiveSaysWhy(t *testing.T) {
	t.Parallel()
	tomorrow := time.Now().Add(24 * time.Hour)
	for want, arrange := range map[string]func(*testServer, *connector.Source){
		"check username and password": func(_ *testServer, s *connector.Source) { s.Password = "wrong" },
		"cannot connect to NATS":      func(server *testServer, _ *connector.Source) { server.Stop() },
		"the stream does not exist":   func(_ *testServer, s *connector.Source) { s.Stream = "misspelled" },
		"none of the stream's":        func(_ *testServer, s *connector.Source) { s.FilterSubject = "z.a" },
		"paused": func(server *testServer, _ *connector.Source) {
			server.putDurable(jetstream.ConsumerConfig{PauseUntil: &tomorrow})
		},
		"without bodies": func(server *testServer, _ *connector.Source) {
			server.putDurable(jetstream.ConsumerConfig{HeadersOnly: true})
		},
		"Priority Group missing": func(server *testServer, _ *connector.Source) {
			server.putDurable(jetstream.ConsumerConfig{
				PriorityPolicy: jetstream.PriorityPolicyOverflow, PriorityGroups: []string{"g"},
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			server := newServer(t)
			source := server.source("")
			arrange(server, source)
			require.ErrorContains(t, refusal(t, source), want)
		})
	}
}

func TestAWaitingSourceNamesALostConnection(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putDurable(jetstream.ConsumerConfig{})
	source := start(t, server.source(""))
	require.Eventually(t, func() bool { return server.durable().NumWaiting > 0 }, testTimeout, time.Millisecond)

	server.disconnect()

	<-source.ended
	require.ErrorIs(t, source.err, nats.ErrConnectionClosed)
}

func TestAFilterMayNameTransformedSubjects(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putStream(jetstream.StreamConfig{
		Name: "s", Subjects: []string{"s.>"},
		SubjectTransform: &jetstream.SubjectTransformConfig{Source: "s.>", Destination: "z.>"},
	})
	server.putDurable(jetstream.ConsumerConfig{FilterSubject: "z.a"})

	source := start(t, server.source("z.a"))
	require.Eventually(t, func() bool { return server.durable().NumWaiting > 0 }, testTimeout, time.Millisecond)
	server.publish("s.a", "1")
	require.Equal(t, "1", string(source.next().Body))
}

func TestAnUnsafeAckPolicyIsReportedAndKeepsWorking(t *testing.T) {
	t.Parallel()
	for _, policy := range []jetstream.AckPolicy{jetstream.AckNonePolicy, jetstream.AckAllPolicy} {
		server := newServer(t)
		server.putDurable(jetstream.ConsumerConfig{AckPolicy: policy})
		server.publish("s.a", "1")

		source := start(t, server.source(""))
		require.Equal(t, "1", string(source.next().Body))
		require.ErrorContains(t, await(source, source.problems), "explicit acks")
	}
}

func TestOverlapAgreesWithTheServer(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	pattern := func() string {
		var tokens []string
		for range random.IntN(3) {
			tokens = append(tokens, []string{"a", "b", "*"}[random.IntN(3)])
		}
		return strings.Join(append(tokens, []string{"a", "b", "*", ">"}[random.IntN(4)]), ".")
	}

	pairs := map[string][]string{}
	for range 2000 {
		a := pattern()
		pairs[a] = append(pairs[a], pattern())
	}

	// The server finds a stream by any pattern that overlaps its subjects. The prefix avoids the server's own subjects.
	server := newServer(t)
	for a, others := range pairs {
		server.putStream(jetstream.StreamConfig{Name: "s", Subjects: []string{"s." + a}})
		for _, b := range others {
			_, err := server.js.StreamNameBySubject(t.Context(), "s."+b)
			if overlap(a, b) {
				require.NoError(t, err, "%s and %s", a, b)
			} else {
				require.ErrorIs(t, err, jetstream.ErrStreamNotFound, "%s and %s", a, b)
			}
		}
	}
}

func FuzzOverlap(f *testing.F) {
	f.Add("a.*.c", "a.>")
	f.Add("", "..")
	f.Fuzz(func(t *testing.T, a, b string) {
		require.True(t, overlap(a, a))
		require.Equal(t, overlap(a, b), overlap(b, a))
	})
}

// A message that the server sends to a source that has left would hold up the durable for AckWait.
func TestAStopDuringAPullHandsItsMessageBack(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	server.putDurable(jetstream.ConsumerConfig{AckWait: time.Hour, MaxAckPending: 1})
	server.publish("s.a", "1")
	acks, err := server.js.Conn().SubscribeSync("$JS.ACK.>")
	require.NoError(t, err)
	require.NoError(t, server.js.Conn().Flush())

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stopped := server.source("")
	stopped.OnProblem = func(error) { cancel() } // the source reports before each pull
	err = Driver.Consume(ctx, stopped, func(ctx context.Context, _ []connector.Message) error { return ctx.Err() })
	require.ErrorIs(t, err, context.Canceled)

	ack, err := acks.NextMsg(10 * time.Second)
	require.NoError(t, err)
	require.Equal(t, "-NAK", string(ack.Data))
	require.Equal(t, "1", string(start(t, server.source("")).next().Body))
}
