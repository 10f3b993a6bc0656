package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// Plan is the output of `waggle migrate plan`. Its JSON names are fixed, and its lists are never null.
type Plan struct {
	// To is the target's version.
	To string `json:"to"`
	// Rollback says that brokers or the schema are newer than the target.
	Rollback bool `json:"rollback"`
	// State says in a sentence where the cluster stands.
	State string `json:"state"`
	// Downtime says that all brokers have to stop.
	Downtime bool `json:"downtime"`
	// Obstacles must be resolved before the first step.
	Obstacles []Notice `json:"obstacles"`
	// Warnings say what will work differently, and what could not be checked.
	Warnings []Notice `json:"warnings"`
	// Loses has the data that the steps delete.
	Loses []string `json:"loses"`
	// Steps are in order. There are none once the cluster has arrived.
	Steps []Step `json:"steps"`
}

// Notice is an obstacle or a warning.
type Notice struct {
	// Name is that of a feature, or one of spools, privileges, schema, hold, downtime, workers, lock-out, loss,
	// anonymous, credentials, connectors, fields and unchecked.
	Name string `json:"name"`
	// Text says what is the matter, and Remedy what to do. Remedy may be empty.
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`
	// Items are the things concerned, and More counts those that are not listed.
	Items []Item `json:"items,omitempty"`
	More  int    `json:"more,omitempty"`
}

// Item is a queue, group, broker or the like.
type Item struct {
	// Text names it.
	Text string `json:"text"`
	// Commands resolve it, in order. There are none if it resolves itself, or takes something other than waggle.
	Commands []compat.Command `json:"commands,omitempty"`
}

// Step is one thing to do.
type Step struct {
	// Name is backup, stop, down, start, replace, up or finalize.
	Name string `json:"name"`
	// Text is an instruction.
	Text string `json:"text"`
	// Command does it, if there is one.
	Command compat.Command `json:"command,omitempty"`
}

// planner holds what the parts of a plan share.
type planner struct {
	*Facts
	Plan
	target Target
	at     schema.DatabaseStatus
	// outdated are the live brokers that do not run the target.
	outdated []schema.Member
	// atStart are the migrations that the target's first broker applies, and atFinalize those that remain.
	atStart, atFinalize []int
}

// Make returns the plan.
func Make(facts *Facts, target Target) Plan {
	p := &planner{Facts: facts, target: target, at: facts.Status.Database}
	p.Plan = Plan{To: target.Version, Obstacles: []Notice{}, Warnings: []Notice{}, Loses: []string{}, Steps: []Step{}}

	p.atStart, p.atFinalize = splitPending(facts.Status, target)
	p.outdated = slices.DeleteFunc(slices.Clone(facts.Status.Brokers), target.runsOn)

	p.Downtime = p.at.Floor > target.Knows
	isStoppedAhead := len(facts.Status.Brokers) == 0 && p.at.Current > target.Knows
	p.Rollback = p.Downtime || isStoppedAhead || slices.ContainsFunc(p.outdated, target.precedes)
	p.State = p.describe()

	p.checkSchema()
	p.checkPrivileges()
	p.checkFeatures()
	p.checkLosses()
	p.checkWindow()
	p.checkAccess()
	p.checkFields()
	p.checkSpools()
	p.checkWorkers()
	p.addSteps()
	return p.Plan
}

// ForbidDowntime makes the plan's downtime an obstacle, if it has any.
func (p *Plan) ForbidDowntime() {
	if p.Downtime {
		p.Obstacles = append(p.Obstacles, Notice{
			Name: "downtime", Text: fmt.Sprintf("Release %s is locked out, so a rolling rollback cannot work", p.To),
			Remedy: "Take the steps below instead",
		})
	}
}

func (p *planner) describe() string {
	if p.at.Current == 0 {
		return "The database has no waggle schema."
	}

	counts := map[string]int{}
	var versions []string
	for _, m := range p.Status.Brokers {
		if counts[m.Version] == 0 {
			versions = append(versions, m.Version)
		}
		counts[m.Version]++
	}
	slices.SortStableFunc(versions, compat.Compare)

	brokers := "No broker is running."
	if len(versions) > 0 {
		for i, version := range versions {
			versions[i] = fmt.Sprintf("%d on %s", counts[version], version)
		}
		brokers = "Brokers: " + strings.Join(versions, ", ") + "."
	}

	text := fmt.Sprintf("%s The schema is at version %d", brokers, p.at.Current)
	if oldest := OldestAdmitted(p.at); oldest != "" {
		text += fmt.Sprintf(", and admits %s and later", oldest)
	}
	return text + "."
}

func (p *planner) block(notice Notice) { p.Obstacles = append(p.Obstacles, notice) }

func (p *planner) warn(notice Notice) { p.Warnings = append(p.Warnings, notice) }

// inSchema completes a command that can work on the database, so that it reaches this installation.
func (p *planner) inSchema(command compat.Command) compat.Command {
	if p.Schema.IsDefault() || command.Group() != "migrate" && command.Group() != "api-key" {
		return command
	}
	return command.With("--schema", p.Schema.String())
}

func (p *planner) migrate(arguments ...string) compat.Command {
	return p.inSchema(append(compat.Command{"waggle", "migrate"}, arguments...))
}

// itemOf returns the only item of a notice that one command resolves.
func itemOf(text string, command compat.Command) []Item {
	return []Item{{Text: text, Commands: []compat.Command{command}}}
}
