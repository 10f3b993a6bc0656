package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"waggle/test/runner/suites"
)

// core is what `make test` always runs. The slowest packages come first, so that both cores stay busy to the end.
// The tests of pg would add a minute; those of broker and conformance run most of its statements.
var core = []string{
	"./broker", "./test/conformance", "./leader", "./mesh", "./client/task", "./api/auth",
	"./broker/internal/commit", "./broker/internal/delivery", "./broker/internal/dispatch",
	"./broker/internal/dispatch/readyset", "./broker/internal/ackrule", "./broker/segment", "./broker/seal",
}

// scenarios are the tests with broker processes that `make test` runs, although they count as slow.
var scenarios = suites.Suite{
	Name:    "cluster",
	Summary: "a leader change among three brokers, and tasks and flows while processes are killed",
	Steps: []suites.Step{{
		Packages: []string{"./node", "./test/tasktest"},
		Flags:    []string{"-run=^(TestAnotherLeads|TestFlowsAndUniqueJobsSurviveKills)$"},
		InMemory: true,
	}},
}

// racePackages share the most memory between goroutines. FULL=1 runs them with the race detector.
var racePackages = []string{
	"./api", "./broker", "./broker/internal/...", "./client/...", "./feature/directwrite",
	"./internal/lib/...", "./internal/storage/objectread", "./leader", "./mesh/...",
}

// features are the packages of the first part of a full run.
var features = []string{"./feature/...", "./api/...", "./internal/..."}

// slowest are the packages that a full run starts first, so that none of them is left to run alone at the end.
var slowest = []string{
	"./node", "./cli", "./pg", "./broker", "./client/worker", "./test/repotest", "./test/browsertest",
	"./feature/connector/host", "./feature/outbox",
}

// test is `make test`.
func (r *runner) test(ctx context.Context, asked request) error {
	if asked.part != "" && !asked.full {
		return errors.New("PART selects a part of the full run; add FULL=1")
	}
	table := suites.All(asked.Options)
	chosen, err := r.choosePackages(ctx, asked, table)
	if err != nil {
		return err
	}

	inSuites := chosen.only(ownedBy(table)...)
	chosen = chosen.without(inSuites...)

	// The scenarios are selected by flags, which the user's must not replace.
	withScenarios := len(asked.Packages) == 0 && len(r.testFlags) == 0
	plan := quickPlan(chosen, withScenarios)
	if asked.full {
		plan, chosen, err = fullPlan(chosen, asked.part)
		if err != nil {
			return err
		}
	}
	if err := r.shell("deploy/dev/ensure-postgres.sh", nil).Run(); err != nil {
		return fmt.Errorf("set up PostgreSQL: %w", err)
	}

	outcomes := r.runAll(ctx, plan)
	printOutcomes(r.output, outcomes)
	others := r.packages.without(chosen...).without(ownedBy(table)...)
	printTable(r.output, leftOut(outcomes, others, inSuites, asked.full, table))
	return verdict(outcomes)
}

func (r *runner) choosePackages(ctx context.Context, asked request, table []suites.Suite) (packageList, error) {
	patterns := asked.Packages
	switch {
	case len(patterns) > 0:
	case asked.full:
		patterns = []string{"./..."}
	default:
		changed, err := r.packages.changed(ctx, r.root)
		if err != nil {
			_, _ = fmt.Fprintf(r.output, "*** SKIPPED: the packages that have changed, because of %v\n", err)
		}
		patterns = slices.Concat(core, changed)
	}

	chosen, err := r.packages.choose(patterns)
	if err != nil {
		return nil, err
	}
	if len(chosen.without(ownedBy(table)...)) == 0 {
		return nil, fmt.Errorf("the tests of %s belong to a suite; run `%s`", chosen[0], commandFor(chosen[0], table))
	}
	return chosen, nil
}

func ownedBy(table []suites.Suite) []string {
	var owned []string
	for _, suite := range table {
		owned = append(owned, suite.Owns...)
	}
	return owned
}

// commandFor returns the command that runs a package which a suite owns.
func commandFor(folder string, table []suites.Suite) string {
	owner := slices.IndexFunc(table, func(s suites.Suite) bool { return slices.Contains(s.Owns, folder) })
	return "make suite NAME=" + table[owner].Name
}

func quickPlan(chosen packageList, withScenarios bool) []suites.Suite {
	plan := []suites.Suite{{
		Name:    "quick",
		Summary: fmt.Sprintf("%s, without their slow tests", countOf(len(chosen), "package")),
		Steps: []suites.Step{{
			Packages: chosen,
			Flags:    []string{"-short", "-p=4", "-timeout=20m"},
			InMemory: true,
		}},
	}}
	if withScenarios {
		plan = append(plan, scenarios)
	}
	return plan
}

// fullPlan divides the packages into parts, which can run on different machines. It keeps only the named part, if
// there is one, and returns the packages that remain.
func fullPlan(chosen packageList, part string) (plan []suites.Suite, included packageList, err error) {
	chosen = slices.Concat(chosen.only(slowest...), chosen.without(slowest...))
	plain := chosen.without(racePackages...)
	parts := []struct {
		name, summary string
		packages      packageList
	}{
		{"features", "the features, the other protocols and the libraries", plain.only(features...)},
		{"system", "whole brokers, commands, the schema and the manual", plain.without(features...)},
		{"race", "the data plane and the Go client, with the race detector", chosen.only(racePackages...)},
	}

	for _, p := range parts {
		if len(p.packages) == 0 || part != "" && part != p.name {
			continue
		}
		// With the race detector, the databases stay on disk, where commits take real time.
		step := suites.Step{
			Packages: p.packages,
			Flags:    []string{"-p=2", "-shuffle=on", "-timeout=30m"},
			Race:     p.name == "race",
			InMemory: p.name != "race",
		}
		plan = append(plan, suites.Suite{Name: p.name, Summary: p.summary, Steps: []suites.Step{step}})
		included = append(included, p.packages...)
	}
	if len(plan) == 0 {
		return nil, nil, fmt.Errorf("PART=%s has none of these packages; the parts are features, system and race", part)
	}
	return plan, included, nil
}

// leftOut returns rows that say what has not run, and how to run it.
func leftOut(outcomes []outcome, others, inSuites packageList, full bool, table []suites.Suite) []string {
	rows := []string{"", "LEFT OUT\tRUN IT WITH"}
	for _, o := range outcomes {
		if o.slow > 0 {
			selection := strings.Join(slices.Sorted(slices.Values(o.withSlow)), " ")
			command := fmt.Sprintf("make test FULL=1 PACKAGES=%q", selection)
			rows = append(rows, countOf(o.slow, "slow test")+"\t"+command)
		}
	}
	if len(others) > 0 {
		rows = append(rows, fmt.Sprintf("%s\tmake test PACKAGES=%s, or all with FULL=1",
			countOf(len(others), "other package"), others[0]))
	}
	if !full {
		rows = append(rows, "the race detector\tmake test FULL=1")
	}
	for _, folder := range inSuites {
		rows = append(rows, folder+"\t"+commandFor(folder, table))
	}
	return append(rows, fmt.Sprintf("%d suites, such as clients and upgrade\tmake suite", len(table)))
}

func countOf(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}
