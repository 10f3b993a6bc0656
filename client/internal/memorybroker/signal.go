package memorybroker

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

type signalName struct{ app, name string }

// signal is the first value that was sent under a name.
type signal struct {
	value  json.RawMessage
	sentAt time.Duration
}

// signalOf returns the signal that a wait of that kind is for.
func signalOf(s *step) signalName {
	app, _ := taskinfo.AppOf(s.job.item.Queue)
	return signalName{app: app, name: cmp.Or(s.Signal, s.Name)}
}

// keptSignal returns nil unless the signal was sent within the last seven days.
func (b *Broker) keptSignal(name signalName) *signal {
	sent := b.signals[name]
	if sent == nil || b.now-sent.sentAt >= stepinfo.SignalKept {
		return nil
	}
	return sent
}

type signalRequest struct {
	App, Name string
	Value     json.RawMessage
}

func (b *Broker) serveSignal(request signalRequest) (any, error) {
	name := signalName{app: request.App, name: request.Name}
	if b.keptSignal(name) != nil {
		return map[string]bool{"duplicate": true}, nil
	}

	b.signals[name] = &signal{value: request.Value, sentAt: b.now}
	for _, j := range b.open {
		for _, s := range slices.Clone(j.steps) {
			if s.Kind == stepinfo.KindSignal && signalOf(s) == name {
				b.completeWait(s, request.Value)
			}
		}
	}
	return map[string]bool{"duplicate": false}, nil
}

func (b *Broker) serveForget(request signalRequest) (any, error) {
	name := signalName{app: request.App, name: request.Name}
	isKept := b.keptSignal(name) != nil
	delete(b.signals, name)
	return map[string]bool{"forgotten": isKept}, nil
}
