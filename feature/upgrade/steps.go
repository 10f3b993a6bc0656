package upgrade

import (
	"fmt"
	"strconv"
	"strings"

	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// namedBrokers is how many brokers a step names.
const namedBrokers = 10

func (p *planner) addSteps() {
	if p.Status.Build.Verdict == schema.Newer {
		return // only a later build can tell
	}
	if p.at.Current == 0 {
		p.step("start", nil, "Start the brokers with %s. The first one creates the schema", p.To)
		return
	}

	hasBegun := len(p.outdated) < len(p.Status.Brokers)
	if p.Downtime || !hasBegun && (len(p.outdated) > 0 || len(p.atStart) > 0) {
		p.step("backup", nil, "Take a backup")
	}

	switch {
	case p.Downtime:
		p.addDowntime()
	case len(p.outdated) > 0:
		p.step("replace", nil, "Replace these brokers with %s, one at a time: %s%s", p.To, p.names(), p.firstApplies())
	case len(p.Status.Brokers) == 0:
		p.step("start", nil, "Start the brokers with %s%s", p.To, p.firstApplies())
	case len(p.atStart) > 0:
		p.step("up", p.migrate("up", "--target-version", lastOf(p.atStart)),
			"Apply %s%s", listed(p.atStart), p.asOwner())
	}
	if len(p.atFinalize) > 0 {
		p.addFinalize()
	}
}

func (p *planner) addDowntime() {
	if len(p.Status.Brokers) > 0 {
		p.step("stop", nil, "Stop all brokers")
	}

	version := strconv.Itoa(min(p.at.Current, p.target.Knows))
	p.step("down", p.migrate("down", "--target-version", version).With(compat.AcceptFlags(p.Lost)...),
		"With the program of %s%s, revert the schema", p.Status.Build.Version, p.asOwner())
	p.step("start", nil, "Start the brokers with %s, and the settings and connectors file that it had", p.To)
}

// upToTarget returns the command that releases a hold.
func (p *planner) upToTarget() compat.Command {
	return p.migrate("up", "--target-version", strconv.Itoa(p.target.Knows))
}

func (p *planner) addFinalize() {
	if p.at.Hold != nil && len(p.atStart) == 0 { // otherwise the hold is an obstacle
		p.step("up", p.upToTarget(), "Before you finalize, release the hold of the last rollback")
	}

	command := p.migrate("finalize")
	if p.target.Knows < p.Status.Build.Knows {
		command = p.migrate("finalize", "--target-version", strconv.Itoa(p.target.Knows))
	}

	text := "Once you will not go back, finalize" + p.asOwner()
	after := schema.DatabaseStatus{Floor: p.floorAfterFinalize(), RecordFloor: p.at.RecordFloor}
	if oldest := OldestAdmitted(after); oldest != OldestAdmitted(p.at) {
		text += ". That locks out releases before " + oldest
	}
	if waiting := compat.WaitingFor(p.atFinalize); len(waiting) > 0 {
		text += ". It turns on: " + strings.Join(compat.Titles(waiting), "; ")
	}
	p.step("finalize", command, "%s", text)
}

func (p *planner) floorAfterFinalize() int {
	floor := p.at.Floor
	for _, step := range schema.Steps() {
		if step.Scope == schema.System && step.RaisesFloor && step.Version <= p.target.Knows {
			floor = max(floor, step.Version)
		}
	}
	return floor
}

func (p *planner) step(name string, command compat.Command, format string, args ...any) {
	p.Steps = append(p.Steps, Step{Name: name, Text: fmt.Sprintf(format, args...), Command: command})
}

func (p *planner) names() string {
	var names []string
	for _, m := range p.outdated[:min(len(p.outdated), namedBrokers)] {
		names = append(names, m.Name)
	}
	if more := len(p.outdated) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(names, ", ")
}

func (p *planner) firstApplies() string {
	if len(p.atStart) == 0 {
		return ""
	}
	return fmt.Sprintf(". The first one applies %s beside the old brokers", listed(p.atStart))
}

func (p *planner) asOwner() string {
	if p.Role == nil || p.Role.MayMigrate {
		return ""
	}
	return fmt.Sprintf(" as the role %q", p.Role.Owner)
}

// listed names consecutive migrations, and includes the noun.
func listed(versions []int) string {
	if len(versions) == 1 {
		return "migration " + lastOf(versions)
	}
	return fmt.Sprintf("migrations %d to %s", versions[0], lastOf(versions))
}

func lastOf(versions []int) string { return strconv.Itoa(versions[len(versions)-1]) }
