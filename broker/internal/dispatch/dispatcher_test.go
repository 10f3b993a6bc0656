package dispatch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/fixture"
)

// idleDispatcher has no database, and does nothing by itself.
func idleDispatcher(t testing.TB) *Dispatcher { return dispatcherOn(fixture.NewIdle(t)) }

// dispatcherOn returns a dispatcher that is not started, so it neither polls nor submits claims.
func dispatcherOn(base *fixture.Base) *Dispatcher {
	return New(Config{
		DB: base.DB, Logger: zap.NewNop(), Hints: contract.NoHints{}, Tasks: base.Tasks, Clock: base.Clock,
		Catalog: base.Catalog, Segments: base.Segments, AnswerBytes: 1, Timing: DefaultTiming(),
	})
}

func callFor(req contract.PopRequest) *Call {
	return NewCall(Request{PopRequest: req}, time.Now(), nil)
}

func TestARoundsNewsConcernOnlyTheirPartition(t *testing.T) {
	t.Parallel()
	w := idleDispatcher(t)
	w.hasMesh = true
	w.ReserveResponse(1) // no claim is made without room for its response
	s := w.addSet(0)
	s.messages = newMessageSet(contract.PerKey)
	for id, name := range []string{"a", "b"} {
		s.entry(&catalog.Partition{ID: int64(id), Name: name})
		w.park(callFor(contract.PopRequest{Pinned: true, Partition: name}), []*ReadySet{s})
	}

	w.serveAfterRound(&delivery.Event{Group: &delivery.Group{GroupRef: s.GroupRef()}, Ready: []int64{0}})
	require.NotZero(t, s.messages.lists["a"].news)
	require.Zero(t, s.messages.lists["b"].news)
}
