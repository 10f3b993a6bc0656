package grant

import (
	"context"

	"waggle/internal/domain/retryqueue"
)

// Set is what a credential may do. It is immutable and comparable. The zero value allows nothing.
type Set struct {
	parsed *[]rule
	// everywhere holds the actions that are allowed for every name.
	everywhere Action
	all        bool
}

// All returns the set of a caller whose role allows the whole request, or who needs no credential.
func All() Set { return Set{all: true} }

// Restricted reports whether the set is not All.
func (s Set) Restricted() bool { return !s.all }

// Empty reports whether the set allows nothing.
func (s Set) Empty() bool { return s == Set{} }

// Plus returns a set that also allows the action for every name.
func (s Set) Plus(action Action) Set {
	s.everywhere |= action
	return s
}

func (s Set) rules() []rule {
	if s.parsed == nil {
		return nil
	}
	return *s.parsed
}

// Strings returns the grants that were parsed, in order and without repeats.
func (s Set) Strings() []string {
	texts := []string{}
	for _, granted := range s.rules() {
		texts = append(texts, granted.text)
	}
	return texts
}

// Check returns a *MissingError unless the set meets the need.
func (s Set) Check(need Need) error {
	if s.Allows(need) {
		return nil
	}
	return &MissingError{Grant: need.String()}
}

// Allows reports whether the set meets the need.
func (s Set) Allows(need Need) bool {
	if s.all || s.everywhere&need.enough != 0 || s.grants(need.enough, need.name, need.group) {
		return true
	}
	if len(need.name) > MaxBytes { // no queue has such a name, and the search below would be long
		return false
	}
	for parent, group := range retryqueue.Origins(need.name) {
		if group != "" && s.grants(need.inherited, parent, group) {
			return true
		}
	}
	return false
}

func (s Set) grants(enough Action, name, group string) bool {
	for _, granted := range s.rules() {
		if granted.action&enough == 0 || !granted.name.matches(name) {
			continue
		}
		if group == "" || granted.group.matches(group) {
			return true
		}
	}
	return false
}

// AllowsSome reports whether the action is allowed for any name, for requests that name none.
func (s Set) AllowsSome(action Action) bool {
	if action != KV {
		action |= Manage
	}
	for _, granted := range s.rules() {
		if granted.action&action != 0 {
			return true
		}
	}
	return s.all || s.everywhere&action != 0
}

// AllowsGroup reports whether the set may consume any queue as the group. The caller must still check each queue.
func (s Set) AllowsGroup(group string) bool {
	for _, granted := range s.rules() {
		if granted.action&(Consume|Manage) != 0 && granted.group.matches(group) {
			return true
		}
	}
	return s.all || s.everywhere&(Consume|Manage) != 0
}

type contextKey struct{}

// With returns a context that restricts a request to the set, for the code that learns which queue is behind an ID.
func With(ctx context.Context, access Set) context.Context {
	return context.WithValue(ctx, contextKey{}, access)
}

// From returns the set that With has stored, or All.
func From(ctx context.Context) Set {
	if access, found := ctx.Value(contextKey{}).(Set); found {
		return access
	}
	return All()
}

// Require returns a *MissingError unless the request's set meets the need.
func Require(ctx context.Context, need Need) error { return From(ctx).Check(need) }
