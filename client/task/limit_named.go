package task

import (
	"cmp"
	"fmt"
	"slices"

	"waggle/internal/domain/taskinfo"
)

// NamedLimit is one budget for all tasks of an app that have it, in any program and language. Tasks with a backlog take
// turns, and a higher priority goes first. It is safe for concurrent use.
type NamedLimit struct {
	LimitHandle
	declared taskinfo.Limit
}

// Limit declares a budget that tasks share through [Limited]. It does no I/O: App.Run stores it with the first task
// that has it. The name follows the rules for an app's.
//
//	var ocr = app.Limit("ocr-api", task.Limit{Rate: 2, Concurrency: 5, By: "customer"})
//	var readPage = task.Define(app, "read_page", read, task.Limited(ocr))
//
// It panics if the name or the limit is invalid, if the app has declared the name with other numbers, or if a task of
// that name has a limit of its own.
func (a *App) Limit(name string, limit Limit) *NamedLimit {
	declared := limit.stored(name)
	if err := a.addLimit(declared); err != nil {
		panic(fmt.Errorf("declare limit %q: %w", name, err))
	}
	return &NamedLimit{LimitHandle: a.LimitHandle(name), declared: declared}
}

func (a *App) addLimit(limit taskinfo.Limit) error {
	if err := taskinfo.CheckName("the name", limit.Name); err != nil {
		return err
	}
	if err := limit.Check(); err != nil {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	return a.limitNames.claim(limitClaim{limit: limit})
}

func (l *NamedLimit) addTo(d *definition) {
	switch {
	case l == nil || l.app == nil:
		d.limitErr = errNilLimit
	case l.app.name != d.app.name:
		d.limitErr = fmt.Errorf("limit %q belongs to app %q, and apps cannot share a limit; declare one in app %q",
			l.name, l.app.name, d.app.name)
	default:
		d.limits = append(d.limits, l.declared)
	}
}

// limitNames is the namespace that an app's named limits share with the own limits of its tasks.
type limitNames map[string]limitClaim

type limitClaim struct {
	limit taskinfo.Limit
	// owner is the task whose own limit it is, and empty for a named one.
	owner string
}

// claim accepts a name again only for the same named limit.
func (n limitNames) claim(claim limitClaim) error {
	name := claim.limit.Name
	earlier, isTaken := n[name]
	owner := cmp.Or(earlier.owner, claim.owner)
	switch {
	case !isTaken || earlier == claim:
		n[name] = claim
		return nil
	case owner != "":
		return fmt.Errorf("%q names both the own limit of task %q and another limit; rename one of them", name, owner)
	}
	return fmt.Errorf("the app has declared limit %q with other settings; declare it once, and give that to each task",
		name)
}

// claimAll takes the names of a task's limits.
func (n limitNames) claimAll(d *definition) error {
	isNamed := func(limit taskinfo.Limit) bool { return limit.Name != "" }
	own := slices.DeleteFunc(slices.Clone(d.limits), isNamed)

	for i, limit := range d.limits.Named(d.name) {
		claim := limitClaim{limit: limit}
		if i < len(own) { // those come first
			claim.owner = d.name
		}
		if err := n.claim(claim); err != nil {
			return err
		}
	}
	return nil
}
