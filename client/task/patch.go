package task

import (
	"context"
	"slices"
	"strconv"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// Patched says whether the handler's job takes a path that a deploy has added here. It is false for a job that passed
// this place before the call existed, and true for all others. The answer is stored.
//
//	scans, err := task.Patched(ctx, "virus-scan")
//
// The name follows the rules of [Step], and must differ from those of steps and waits, but a run may ask repeatedly.
func Patched(ctx context.Context, name string) (bool, error) {
	use, err := begin(ctx, stepinfo.KindPatch, name)
	if err != nil {
		return false, err
	}
	defer use.end()

	stored, found, err := use.replay()
	if err == nil && !found {
		stored, err = use.storePatch()
	}
	return string(stored.Value) == "true", err
}

func (u *stepUse) storePatch() (client.JobStep, error) {
	if err := u.requireWorkflows("Patched is"); err != nil {
		return client.JobStep{}, err
	}

	r := u.run
	r.mu.Lock()
	isPatched, isKnown := r.patches[u.name]
	if !isKnown {
		isPatched = !r.hasGoneFurther()
		r.patches[u.name] = isPatched
	}
	r.mu.Unlock()

	value := []byte(strconv.FormatBool(isPatched))
	if isKnown || u.history.undoing != nil {
		return client.JobStep{Value: value}, nil
	}
	return r.store(u.name, client.StepRequest{Kind: stepinfo.KindPatch, Value: value})
}

// hasGoneFurther reports whether an earlier run has come to a step or wait that lies ahead of this one. It needs the
// mutex.
func (r *stepRun) hasGoneFurther() bool {
	return slices.ContainsFunc(r.history.read[r.position:], func(e *entry) bool {
		return !e.isAsked && e.Kind != stepinfo.KindPatch
	})
}
