package memorybroker

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"waggle/client"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
)

var errLimitNotFound = errors.New("no task of this test has the limit")

// gateOf returns the gate that a request selects, and its limit.
func (b *Broker) gateOf(ref client.LimitRef) (*gate, taskinfo.Limit, error) {
	_, byName := b.declaredLimits(ref.App)
	limit, isDeclared := byName[ref.Name]
	id := gateID{app: ref.App, limit: ref.Name}
	switch {
	case !isDeclared:
		return nil, limit, fmt.Errorf("%w %q; give it to a task with task.Limited", errLimitNotFound, ref.Name)
	case ref.Value == nil:
		return b.gate(id), limit, nil
	case limit.By == "":
		return nil, limit, fmt.Errorf("limit %q is not by an argument; leave the value out", ref.Name)
	case len(ref.Value) > taskinfo.MaxValueBytes:
		return nil, limit, fmt.Errorf("value must have at most %d bytes", taskinfo.MaxValueBytes)
	}

	id.hasValue = true
	id.value = argument.HashText(argument.Text(ref.Value))
	return b.gate(id), limit, nil
}

type setLimitRequest struct {
	client.LimitRef
	client.LimitOverride
}

func (b *Broker) serveSetLimit(request setLimitRequest) (any, error) {
	g, limit, err := b.gateOf(request.LimitRef)
	if err != nil {
		return nil, err
	}
	if request.LimitOverride == (client.LimitOverride{}) {
		return nil, errors.New("concurrency or rate must be set")
	}
	if err := limit.With(taskinfo.Override(request.LimitOverride)).Check(); err != nil {
		return nil, err
	}

	g.override.Concurrency = cmp.Or(request.Concurrency, g.override.Concurrency)
	g.override.Rate = cmp.Or(request.Rate, g.override.Rate)
	g.isChanged = true
	b.notify()
	return struct{}{}, nil
}

func (b *Broker) serveResetLimit(ref client.LimitRef) (any, error) {
	g, _, err := b.gateOf(ref)
	if err != nil {
		return nil, err
	}

	removed := g.isChanged
	g.override = taskinfo.Override{}
	g.heldUntil = 0
	g.isChanged = false
	b.notify()
	return map[string]bool{"removed": removed}, nil
}

type holdLimitRequest struct {
	client.LimitRef
	DurationMs int64
}

func (b *Broker) serveHoldLimit(request holdLimitRequest) (any, error) {
	g, _, err := b.gateOf(request.LimitRef)
	if err != nil {
		return nil, err
	}
	if request.DurationMs > taskinfo.MaxHold.Milliseconds() {
		return nil, errors.New("the duration of a hold must be from 0 to 7 days")
	}

	g.heldUntil = max(g.heldUntil, b.now+time.Duration(request.DurationMs)*time.Millisecond)
	g.isChanged = true
	return map[string]time.Time{"heldUntil": b.began.Add(g.heldUntil)}, nil
}
