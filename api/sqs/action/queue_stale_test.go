package action_test

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit/featuretest"
)

// limitedPeer starts another broker on a's database, with limits for each tenant.
func (a *actor) limitedPeer(limits broker.Limits) *actor {
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(a.t, err)

	plane := featuretest.Open(a.t, a.URL, nil)
	plane.Env.Broker = broker.New(broker.Config{
		DB: plane.Env.DB, IDs: ids, Limits: limits, Logger: plane.Env.Logger, Registerer: prometheus.NewRegistry(),
	})
	a.t.Cleanup(plane.Env.Broker.Close)
	return newActor(a.t, plane)
}

func TestADelayThatAnotherBrokerRemovedRefusesNothing(t *testing.T) {
	t.Parallel()
	a, b := twoActors(t)
	a.create("q", "DelaySeconds", "600")
	require.NoError(t, b.Env.Switches.Change(t.Context(), switches.TimerSchedulingDisabled, 0))
	require.Equal(t, "OverLimit", b.code(sendOf("q", textMessage("refused"))))

	a.set("q", "DelaySeconds", "0")
	b.send("q", textMessage("stored"))
	require.Equal(t, "stored", a.receiveOne("q", 0).Body)
}

func TestATenantAtItsLimitsCanUseARecreatedQueue(t *testing.T) {
	t.Parallel()
	a := newActor(t, featuretest.New(t))
	sender := a.limitedPeer(broker.Limits{Partitions: 1})
	receiver := a.limitedPeer(broker.Limits{Groups: 1})
	a.create("q.fifo", "FifoQueue", "true")
	a.send("q.fifo", fifoMessage("g", "0"))
	sender.do(&protocol.GetQueueURL{QueueName: "q.fifo"})
	receiver.do(&protocol.GetQueueURL{QueueName: "q.fifo"})

	a.do(&protocol.DeleteQueue{Target: on("q.fifo")})
	a.create("q.fifo", "FifoQueue", "true")
	a.send("q.fifo", fifoMessage("g", "1"))

	t.Run("send", func(t *testing.T) {
		require.Empty(t, sender.code(sendOf("q.fifo", fifoMessage("g", "2"))))
	})
	t.Run("receive", func(t *testing.T) {
		require.Empty(t, receiver.code(receiveOf("q.fifo", 1, 0)))
	})
}
