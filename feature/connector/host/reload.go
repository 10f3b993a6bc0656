package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/connector"
)

const (
	// formerLifetime is how long a replaced connector can finish its requests and deliveries.
	formerLifetime = 2 * time.Minute
	// formerSourceLifetime is how long a removed HTTP source can still store what it has spooled.
	formerSourceLifetime = 24 * time.Hour
)

// Changes lists what a reload has done. Each connector is named as in the file, such as sources.payments.
type Changes struct {
	// Added, Changed and Removed are sorted.
	Added, Changed, Removed []string
}

// Reload puts another file into effect, and leaves the connectors that it does not change running. If a new or changed
// table is unusable or unreachable, or prepare fails, nothing changes. Calls must not overlap each other or Close.
func (h *Host) Reload(ctx context.Context, file *connector.File, prepare func() error) (Changes, error) {
	previous, next := h.current.Load(), h.newSet(file)
	problems := next.addConnectors(ctx, previous)

	err := errors.Join(slices.Concat(problems.invalid, problems.unchecked, next.newTableProblems(previous))...)
	if err == nil {
		err = prepare()
	}
	if err != nil {
		for _, e := range next.without(previous) {
			e.close()
		}
		return Changes{}, errors.New(file.Mask(err))
	}

	// Replay must find a source at all times, so the old ones become former before they stop being current.
	h.keepAsFormer(previous.without(next), next)
	h.current.Store(next)
	close(previous.replaced)

	h.ReportReload(nil)
	return changesBetween(previous, next), nil
}

// ReportReload shows in the status why the last reload was refused. Nil clears that. The error must hold no secret.
func (h *Host) ReportReload(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.reloadError = ""
	if err != nil {
		h.reloadError = fmt.Sprintf("%.2000s", err)
	}
}

func (h *Host) lastReloadError() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.reloadError
}

// keepUnchanged takes the connectors of previous that can keep running.
func (s *set) keepUnchanged(previous *set) {
	for key, e := range previous.entries {
		if !s.canKeep(key, e) {
			continue
		}

		s.entries[key] = e
		if e.relay != nil {
			s.relays[e.name] = e.relay
		}
		if e.source != nil {
			s.sources[e.name] = e.source
		}
	}
}

func (s *set) canKeep(key string, e *entry) bool {
	if key == keyOf("outbox", connector.BuiltIn) {
		return true
	}

	digest, present := s.file.Digests[key]
	if !present || digest != e.file.Digests[key] {
		return false
	}

	// A destination keeps the share of memory that it started with, unless that is more than twice its new one.
	return e.kind != "destination" || memoryShare(e.file) <= 2*memoryShare(s.file)
}

// newTableProblems returns the tables' problems, such as a missing privilege, that previous was not running with.
func (s *set) newTableProblems(previous *set) []error {
	var problems []error
	for key, e := range s.entries {
		old := previous.entries[key]
		isKnown := old != nil && fmt.Sprint(old.tableProblem) == fmt.Sprint(e.tableProblem)
		if e.tableProblem != nil && !isKnown {
			problems = append(problems, e.tableProblem)
		}
	}
	return problems
}

// without returns the connectors that other does not share with s.
func (s *set) without(other *set) []*entry {
	var own []*entry
	for key, e := range s.entries {
		if other.entries[key] != e {
			own = append(own, e)
		}
	}
	return own
}

// keepAsFormer closes the connectors once nothing can need them any more.
func (h *Host) keepAsFormer(entries []*entry, next *set) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, e := range entries {
		lifetime := formerLifetime
		if s := e.source; s != nil && s.config.Type == "http" && !next.sources[e.name].isOf(s.tenant()) {
			lifetime = formerSourceLifetime
		}

		e.closing = time.AfterFunc(lifetime, func() { h.closeFormer(e) })
		h.former = append(h.former, e)
	}

	// Otherwise, each reload would add idle connections to the tables' databases. A pool that is needed opens new ones.
	for _, e := range h.former {
		if e.table != nil {
			e.table.Pool.Reset()
		}
	}
}

func (h *Host) closeFormer(e *entry) {
	h.mu.Lock()
	h.former = slices.DeleteFunc(h.former, func(other *entry) bool { return other == e })
	h.mu.Unlock()

	e.close()
}

// spoolingSource returns the tenant's source of that name, or else the one that a reload has removed last, or nil.
func (h *Host) spoolingSource(tenant uuid.UUID, name string) *source {
	if s := h.source(name); s.isOf(tenant) {
		return s
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	for _, e := range slices.Backward(h.former) {
		if e.name == name && e.source.isOf(tenant) {
			return e.source
		}
	}
	return nil
}

// isOf reports whether the source belongs to the tenant. It is false for nil.
func (s *source) isOf(tenant uuid.UUID) bool { return s != nil && s.tenant() == tenant }

func changesBetween(previous, next *set) Changes {
	var changes Changes
	for key, e := range next.entries {
		switch old := previous.entries[key]; {
		case old == nil:
			changes.Added = append(changes.Added, key)
		case old != e:
			changes.Changed = append(changes.Changed, key)
		}
	}
	for key := range previous.entries {
		if next.entries[key] == nil {
			changes.Removed = append(changes.Removed, key)
		}
	}

	slices.Sort(changes.Added)
	slices.Sort(changes.Changed)
	slices.Sort(changes.Removed)
	return changes
}
