package upgrade

import (
	"fmt"
	"slices"

	"waggle/pg/schema"
)

// splitPending returns the migrations that the target's first broker applies, and those that wait for its finalize.
func splitPending(status *schema.Status, target Target) (atStart, atFinalize []int) {
	pending := slices.Concat(status.Build.Pending, status.Build.PendingFinalize)
	pending = slices.DeleteFunc(pending, func(step int) bool { return step > target.Knows })

	waits := func(version int) bool {
		isAhead := version > status.Database.Floor && version > target.Needs
		return slices.Contains(status.Build.PendingFinalize, version) || isAhead && raisesFloor(version)
	}
	first := slices.IndexFunc(pending, waits)
	if first < 0 {
		return pending, nil
	}
	if status.Database.Current == 0 {
		first = len(pending) // a new database starts out finalized
	}
	return pending[:first], pending[first:]
}

// raisesFloor reports whether a migration locks out older builds in every release that has it. That of
// schema.BuildNeeds does so only in this build.
func raisesFloor(version int) bool {
	return version != schema.BuildNeeds && slices.ContainsFunc(schema.Steps(), func(step schema.Step) bool {
		return step.Scope == schema.System && step.Version == version && step.RaisesFloor
	})
}

// checkWindow says which releases the target's first broker locks out, without a finalize.
func (p *planner) checkWindow() {
	if p.target.Needs < schema.BuildNeeds || p.at.Current == 0 || p.at.Floor >= schema.BuildNeeds {
		return
	}

	window := schema.Window()
	notice := Notice{
		Name: "lock-out",
		Text: fmt.Sprintf("The first broker of %s locks out releases before %s, which ends rolling rollbacks to them",
			p.To, window[0].Version),
	}
	for _, m := range p.Status.Brokers {
		if m.Knows < schema.BuildNeeds {
			notice.Items = append(notice.Items, Item{Text: fmt.Sprintf("broker %q runs %s", m.Name, m.Version)})
		}
	}
	if len(notice.Items) == 0 {
		p.warn(notice)
		return
	}

	notice.Text += ". It does not start while these brokers run"
	notice.Remedy = fmt.Sprintf("Upgrade them to %s first, or stop them", window[len(window)-2].Version)
	p.block(notice)
}
