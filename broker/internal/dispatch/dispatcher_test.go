package dispatch

import (
	"testing"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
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
