package node_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// popped is the end of a pop that ran beside the test.
type popped struct {
	answer *client.PopAnswer
	err    error
}

func popBeside(t testing.TB, c *client.Client, request client.PopRequest) <-chan popped {
	t.Helper()
	done := make(chan popped, 1)
	go func() {
		got, err := c.Pop(t.Context(), request)
		done <- popped{got, err}
	}()
	return done
}

// requireRoundWithoutPoll repeats a round until the broker serves one without polling the database, which proves that a
// hint served it. A round calls parked once its pop is waiting, and returns when that pop has its response.
func requireRoundWithoutPoll(t *testing.T, m *testkit.Member, round func(parked func())) {
	t.Helper()
	const polls = "waggle_broker_rechecks_total"
	testkit.Eventually(t, "a pop is served without a poll", func() bool {
		var before float64
		round(func() { before = m.Metric(t, polls) })
		return m.Metric(t, polls) == before
	})
}

// requireMoreRoundsThanPolls is for hints that work by bringing a poll forward, so that no counter tells the two apart.
// Each round needs a poll of its own, and regular polls cannot serve three rounds within two intervals. An attempt that
// takes longer proves nothing and is repeated.
func requireMoreRoundsThanPolls(t *testing.T, interval time.Duration, round func()) {
	t.Helper()
	testkit.Eventually(t, "more rounds are served than regular polls allow", func() bool {
		began := time.Now()
		for range 3 {
			round()
		}
		return time.Since(began) < 2*interval
	})
}

// A pop parked on one broker answers a push to another at once, because the push's broker says so.
func TestAPushWakesAPopParkedOnAnotherBroker(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3)
	c.AwaitMesh(t)
	c.AwaitInterest(t)
	producer, consumer := testkit.NewClient(t, c[0].URL), testkit.NewClient(t, c[2].URL)

	number := 0
	round := func(parked func()) {
		done := popBeside(t, consumer, client.PopRequest{Queue: "jobs", Wait: true, AutoAck: true})
		c[2].AwaitParked(t, 1)
		parked()

		number++
		payload := json.RawMessage(fmt.Sprintf(`{"n":%d,"text":"in one piece"}`, number))
		results, err := producer.Push(t.Context(), []client.Item{{Queue: "jobs", Partition: "p", Payload: payload}})
		require.NoError(t, err)
		require.Equal(t, client.Queued, results[0].Status)

		got := <-done
		require.NoError(t, got.err)
		require.Len(t, got.answer.Messages, 1)
		require.Equal(t, string(payload), string(got.answer.Messages[0].Data))
	}
	requireRoundWithoutPoll(t, c[2], round)

	// The other brokers know by now that broker 3 is interested.
	const frames = `waggle_mesh_frames_in_total{kind="wake",version="2"}`
	for range 5 {
		framesBefore, wakesBefore := c[2].Metric(t, frames), matchedWakes(t, c[2])
		round(func() {})
		testkit.Eventually(t, "the push came with a frame that concerned the parked pop", func() bool {
			return c[2].Metric(t, frames) > framesBefore && matchedWakes(t, c[2]) > wakesBefore
		})
	}
	require.Zero(
		t,
		c[1].Metric(t, `waggle_mesh_frames_in_total{kind="wake",version="2"}`),
		"broker 2 is not interested",
	)
}

// matchedWakes counts the hints that matched a ready set of the broker.
func matchedWakes(t *testing.T, m *testkit.Member) float64 {
	t.Helper()
	return m.Metric(t, `waggle_broker_wakes_total{scope="partition"}`) +
		m.Metric(t, `waggle_broker_wakes_total{scope="queue"}`)
}

// A batch that is acknowledged through another broker lets what comes behind it go at once.
func TestAnAckThroughAnotherBrokerWakesAParkedPop(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3)
	c.AwaitMesh(t)
	requireRoundWithoutPoll(t, c[2], func(parked func()) { ackElsewhere(t, c, parked) })
}

// ackElsewhere checks that a pop on broker 3 receives the rest of a partition after broker 1 was given the ack that
// frees it. The lease is too long to expire instead. It calls parked before it sends the ack.
func ackElsewhere(t *testing.T, c testkit.Cluster, parked func()) {
	t.Helper()
	producer, consumer := testkit.NewClient(t, c[1].URL), testkit.NewClient(t, c[2].URL)
	queue := "freed-" + rand.Text()[:8]
	_, err := producer.Configure(t.Context(), client.Configuration{
		Queue: queue, Options: map[string]any{"leaseTime": 3600},
	})
	require.NoError(t, err)
	_, err = producer.Push(t.Context(), []client.Item{{Queue: queue}, {Queue: queue}})
	require.NoError(t, err)
	request := client.PopRequest{Queue: queue, Batch: 1, Wait: true}
	first, err := consumer.Pop(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, first.Messages, 1)
	done := popBeside(t, consumer, request)
	c[2].AwaitParked(t, 1)
	parked()
	results, err := testkit.NewClient(t, c[0].URL).AckBatch(t.Context(), "", first.Completed())
	require.NoError(t, err)
	require.True(t, results[0].Success && results[0].LeaseReleased, "%+v", results)
	second := <-done
	require.NoError(t, second.err)
	require.Len(t, second.answer.Messages, 1)
}
