package action_test

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/memstore"
	"waggle/internal/testkit/tiered"
)

// coldPeer returns an actor on a new broker that reads from the store.
func (a *actor) coldPeer(store *memstore.Store) *actor {
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(a.t, err)

	plane := featuretest.Open(a.t, a.URL, nil)
	plane.Env.Broker = broker.New(broker.Config{
		DB: plane.Env.DB, IDs: ids, Logger: plane.Env.Logger, Registerer: prometheus.NewRegistry(),
		Objects: tiered.NewReader(a.t, store),
	})
	a.t.Cleanup(plane.Env.Broker.Close)
	return newActor(a.t, plane)
}

func TestOnlyReceivesNeedTheObjectStore(t *testing.T) {
	t.Parallel()
	const queue = "q.fifo"
	a := newActor(t, featuretest.New(t))
	a.create("dead.fifo", "FifoQueue", "true")
	a.create(queue, "FifoQueue", "true", "RedrivePolicy", redriveAfterTwo("dead.fifo"))
	first := a.send(queue, fifoMessage("g", "1"))
	leased := a.receiveOne(queue, 600)
	a.send(queue, fifoMessage("g", "2"))
	a.send(queue, fifoMessage("g", "3"))

	store := memstore.New()
	tiered.Move(t, a.URL, store, queue)
	store.Fail(errors.New("down"))
	b := a.coldPeer(store)
	require.Equal(t, first.MessageID, b.send(queue, fifoMessage("g", "1")).MessageID)
	b.send(queue, fifoMessage("g", "4"))
	require.Empty(t, b.hide(queue, leased, 60))
	require.Empty(t, b.remove(queue, leased))
	require.Zero(t, store.Requests("get"))
	require.Equal(t, "ServiceUnavailable", b.code(receiveOf(queue, 10, 0)))

	store.Fail(nil)
	rest := []string{"g2", "g3", "g4"}
	require.Equal(t, rest, messageBodies(b.receive(queue, 0)))

	store.Fail(errors.New("down"))
	b = a.coldPeer(store)
	require.Equal(t, "ServiceUnavailable", b.code(receiveOf(queue, 10, 0)))
	store.Fail(nil)
	again := b.receive(queue, 0)
	require.Equal(t, rest, messageBodies(again))
	require.Equal(t, "2", again[0].Attributes["ApproximateReceiveCount"])

	require.Empty(t, a.coldPeer(store).receive(queue, 0))
	require.Equal(t, rest, messageBodies(a.receive("dead.fifo", 600)))
}
