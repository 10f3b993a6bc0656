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
	"waggle/broker/internal/logread"
)

// idleDispatcher has no database, and does nothing by itself.
func idleDispatcher(t testing.TB) *Dispatcher { return dispatcherOn(fixture.NewIdle(t)) }

// dispatcherOn returns a dispatcher that is not started, so it neither polls nor submits claims.
func dispatcherOn(base *fixture.Base) *Dispatcher {
	d := New(Config{
		DB: base.DB, Logger: zap.NewNop(), Hints: contract.NoHints{}, Tasks: base.Tasks, Clock: base.Clock,
		Catalog: base.Catalog, Segments: base.Segments, AnswerBytes: 1, Timing: DefaultTiming(),
	})
	d.logs = logread.New(logread.Config{})
	return d
}

func callFor(req contract.PopRequest) *Call {
	return NewCall(Request{PopRequest: req}, time.Now(), nil)
}

func TestARoundsNewsConcernOnlyTheirPartition(t *testing.T) {
	t.Parallel()
	d := idleDispatcher(t)
	d.hasMesh = true
	d.ReserveResponse(1) // no claim is made without room for its response
	s := d.addSet(0)
	s.messages = newMessageSet(contract.PerKey)
	for id, name := range []string{"a", "b"} {
		s.entry(&catalog.Partition{ID: int64(id), Name: name})
		d.park(callFor(contract.PopRequest{Pinned: true, Partition: name}), []*ReadySet{s})
	}

	d.serveAfterRound(&delivery.Event{Group: &delivery.Group{GroupRef: s.GroupRef()}, Ready: []int64{0}})
	require.NotZero(t, s.messages.lists["a"].news)
	require.Zero(t, s.messages.lists["b"].news)
}
