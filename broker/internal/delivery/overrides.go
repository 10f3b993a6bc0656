package delivery

import (
	"maps"
	"slices"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/taskinfo"
)

// An app can have a million overrides, so a group caches only those of the gates that it meets. It reads the changed
// ones with the app's lock, and forgets all if it has missed a change.

// overridesPerQuery is how many expected gates a query reads besides those that a job needs.
const overridesPerQuery = 4096

// overrides is that cache.
type overrides struct {
	// AppState has the highest version until the first round has shared.
	store.AppState
	// found has nil for a gate without an override.
	found map[gate]*store.Override
	// expected are gates that are likely to be needed.
	expected []gate
}

// numbers are those that apply at a gate.
type numbers struct {
	taskinfo.Limit
	// held is the rest of a hold, or 0.
	held time.Duration
}

// mayHave reports whether a gate can have an override.
func (o *overrides) mayHave(g gate) bool { return o.Version > 0 && (g.Value == 0 || o.HasValues) }

// lacks reports whether a gate's override has to be looked up.
func (o *overrides) lacks(g gate) bool {
	_, isKnown := o.found[g]
	return !isKnown && o.mayHave(g)
}

// expect announces a gate for the next query.
func (o *overrides) expect(g gate) {
	if o.lacks(g) && len(o.expected) < MaxOpen {
		o.expected = append(o.expected, g)
	}
}

// numbersAt applies the override of the whole limit, and then that of the gate's value. It reports false if one of them
// has to be looked up.
func (r *rules) numbersAt(b *budget, g gate) (n numbers, isKnown bool) {
	n.Limit = b.Limit
	if r.app == nil || r.app.Version == 0 {
		return n, true
	}

	for _, at := range []gate{{Limit: g.Limit}, g} {
		if r.app.lacks(at) {
			return n, false
		}
		if override := r.app.found[at]; override != nil {
			n.Limit = n.With(override.Override)
			n.held = max(n.held, r.restOfHold(override))
		}
	}
	return n, true
}

// restOfHold lets a hold begin again if the clock has been set back since, so that it cannot last that much longer.
func (r *rules) restOfHold(override *store.Override) time.Duration {
	now := r.now.UnixMicro()
	if ahead := override.HeldAt - now; ahead > clockSlack.Microseconds() && r.isSharing {
		override.HeldAt -= ahead
		override.HeldUntil -= ahead
	}
	return time.Duration(max(override.HeldUntil-now, 0)) * time.Microsecond
}

// catchUpOverrides takes the app's row, and the rows that have changed since the cached version.
func (r *rules) catchUpOverrides(state store.AppState, changed []store.Override) {
	o := &r.app.overrides
	isComplete := state.Version-o.Version == int64(len(changed))
	o.AppState = state
	if !isComplete || len(o.found) > 2*r.jobs.MaxOpen {
		r.forgetOverrides()
		return
	}

	for i := range changed {
		override := &changed[i]
		o.found[override.Gate] = override
		r.unparkGate(override.Gate)
		r.app.unparksAll = r.app.unparksAll || override.Value == 0
	}
}

func (r *rules) forgetOverrides() {
	o := &r.app.overrides
	o.found, o.expected = map[gate]*store.Override{}, nil
	r.app.unparksAll = true

	for name := range r.budgets {
		o.expect(gate{Limit: name})
	}
	for g := range r.lanesAt {
		o.expect(g)
	}
}

// lackedOverrides returns the gates whose overrides a classified route needs and the cache lacks.
func (s *routing) lackedOverrides(classified route) (gates []gate) {
	if s.app == nil || s.app.Version == 0 {
		return nil
	}

	for _, b := range s.ruleOf(classified.Task).budgets {
		for _, g := range []gate{{Limit: b.Name}, b.gateOf(classified)} {
			if s.app.lacks(g) {
				gates = append(gates, g)
			}
		}
	}
	return gates
}

// learnOverrides reads those that a route lacks, together with some of the expected ones. With the zero route, it reads
// only the latter.
func (r *rules) learnOverrides(classified route) error {
	o := &r.app.overrides
	lacked := r.lackedOverrides(classified)
	if classified.Known && len(lacked) == 0 || len(lacked)+len(o.expected) == 0 {
		return nil
	}

	count := min(len(o.expected), overridesPerQuery)
	wanted := map[gate]*store.Override{}
	for _, g := range slices.Concat(lacked, o.expected[:count]) {
		if o.lacks(g) {
			wanted[g] = nil
		}
	}
	o.expected = slices.Delete(o.expected, 0, count)
	if len(wanted) == 0 {
		return nil
	}

	found, err := r.appLog.findOverrides(r.app, slices.Collect(maps.Keys(wanted)))
	if err != nil {
		return err
	}
	for i := range found {
		wanted[found[i].Gate] = &found[i]
	}
	maps.Copy(o.found, wanted)
	return nil
}
