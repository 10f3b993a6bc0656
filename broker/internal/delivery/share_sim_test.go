package delivery

import (
	"math/bits"
	"slices"
	"testing"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/seal"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
)

// simApp is the three groups of an app, with maps in place of its tables.
type simApp struct {
	high, normal, low *sim
	secret            []byte
	usage             []store.Usage
	lastVersion       int64
	state             store.AppState
	overrides         map[gate]store.Override
	versions          map[gate]int64
	// shares and lookups count queries.
	shares, lookups int
}

func newSimApp(t *testing.T, brokers int, rules ...store.TaskRule) *simApp {
	a := &simApp{secret: argument.NewSecret(), overrides: map[gate]store.Override{}, versions: map[gate]int64{}}
	a.high, a.normal, a.low = newRoutedSim(t, brokers), newRoutedSim(t, brokers), newRoutedSim(t, brokers)
	for i, s := range a.groups() {
		s.app, s.priority = a, taskinfo.Priorities[i]
		s.route(rules...)
	}
	return a
}

func ruleWith(task string, limits ...taskinfo.Limit) store.TaskRule {
	return store.TaskRule{Name: task, Limits: limits}
}

func (a *simApp) groups() []*sim { return []*sim{a.high, a.normal, a.low} }

func (a *simApp) pass(duration time.Duration) {
	for _, s := range a.groups() {
		s.now = s.now.Add(duration)
	}
}

func (a *simApp) cachedBy(priority string) *sharedApp {
	if a == nil {
		return nil
	}
	stored := &store.App{Name: "app", Queue: "app." + priority, LimitSecret: seal.LimitSecret{Body: a.secret}}
	return newSharedApp(stored, nil)
}

func (a *simApp) store(usage store.Usage) {
	a.lastVersion++
	usage.Version = a.lastVersion
	a.usage = slices.DeleteFunc(append(a.usage, usage), func(row store.Usage) bool {
		return slices.Contains(usage.Replaces, row.Version)
	})
}

// gateOf takes an empty value for the whole limit.
func (a *simApp) gateOf(limit, value string) gate {
	if value == "" {
		return gate{Limit: limit}
	}
	key, _ := argument.NewKey(a.secret)
	return gate{Limit: limit, Value: key.Hide(argument.HashText([]byte(value)))}
}

// set deletes the override if it would be empty.
func (a *simApp) set(g gate, numbers taskinfo.Override, hold time.Duration) {
	a.state.Version++
	a.state.HasValues = a.state.HasValues || g.Value != 0
	now := a.high.now
	a.overrides[g] = store.Override{
		Gate: g, Override: numbers, HeldAt: now.UnixMicro(), HeldUntil: now.Add(hold).UnixMicro(),
	}
	a.versions[g] = a.state.Version
	if numbers == (taskinfo.Override{}) && hold == 0 {
		delete(a.overrides, g)
	}
}

func (a *simApp) share(app *sharedApp) (*store.Share, time.Time, error) {
	a.shares++
	read := app.newShare()
	read.Locked = new(a.state)
	isKnown := func(row store.Usage) bool { return row.Version <= read.UsageSince }
	read.Usage = slices.DeleteFunc(slices.Clone(a.usage), isKnown)
	for g, override := range a.overrides {
		if a.versions[g] > read.OverridesSince {
			read.Overrides = append(read.Overrides, override)
		}
	}

	for i, queue := range read.Queues {
		priority := slices.Index(taskinfo.Queues("app"), queue)
		read.Siblings = append(read.Siblings, a.groups()[priority].changesSince(read.Heads[i], int64(priority)))
	}
	return read, time.Time{}, nil
}

func (s *sim) changesSince(known store.SiblingHead, priority int64) store.Sibling {
	sibling := store.Sibling{SiblingHead: known, Continues: true}
	sibling.Queue = priority
	for _, change := range s.changes[known.Version:] {
		sibling.Deleted = append(sibling.Deleted, change.Deleted...)
		sibling.Version, sibling.LastID = sibling.Version+1, change.LastID
	}
	for id, row := range s.rows {
		if id > known.LastID && row.Leased {
			leases := store.Leases{ID: id, Count: bits.OnesCount64(uint64(row.Members)), Due: row.Due, Route: row.Route}
			sibling.Inserted = append(sibling.Inserted, leases)
		}
	}
	return sibling
}

func (a *simApp) findOverrides(_ *sharedApp, gates []gate) (found []store.Override, _ error) {
	a.lookups++
	for _, g := range gates {
		if override, exists := a.overrides[g]; exists {
			found = append(found, override)
		}
	}
	return found, nil
}

func (a *simApp) expire(head store.SiblingHead) {
	a.groups()[head.Queue].round(0, func(*rules) bool { return true })
}
