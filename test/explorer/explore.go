package explorer

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// resultsFolder gets a folder for each round that has failed.
const resultsFolder = "bin/explore"

// reductionRounds bounds the rounds that are spent on reducing one failure.
const reductionRounds = 10

// explorer plays plans, and reports what they find.
type explorer struct {
	t        *testing.T
	builds   *builds
	coverage *coverage
	// failures has the first finding of each rule.
	failures []failure
}

type failure struct {
	finding
	plan   plan
	folder string
}

func newExplorer(t *testing.T, program string) *explorer {
	b := newBuilds(t, program)
	if lacking := filter(allRows(), func(r *row) bool { return !b.canRun(r) }); len(lacking) > 0 {
		fmt.Printf("*** LEFT OUT: what this build or machine lacks: %s\n", strings.Join(namesOf(lacking), ", "))
	}
	return &explorer{t: t, builds: b, coverage: newCoverage(b.canRun)}
}

// play returns nil if a fixture has failed, which also fails the test.
func (e *explorer) play(name string, p plan) (played *round) {
	e.t.Run(name, func(t *testing.T) { played = play(t, e.builds, p) })
	return played
}

// explore plays a plan, prints one line about it, and keeps the evidence if it fails.
func (e *explorer) explore(name string, p plan) {
	began := time.Now()
	p = e.builds.adapt(p)
	r := e.play(name, p)
	if r == nil {
		fmt.Printf("%s: a fixture has failed; its message follows at the end\n", name)
		return
	}

	jobs := 0
	for _, q := range r.sequences {
		e.coverage.add(q.used, r.used)
		jobs += len(q.jobs)
	}
	fmt.Printf("%s: %d brokers, %s; %d jobs in %.0f s; %.1f%% of the pairs so far\n", name, p.brokers,
		strings.Join(namesOf(p.clusterWide()), " "), jobs, time.Since(began).Seconds(), e.coverage.percent())

	findings := r.allFindings()
	if len(findings) == 0 {
		return
	}
	folder := filepath.Join(resultsFolder, name)
	e.keep(folder, r)
	for _, found := range firstOfEachRule(findings) {
		fmt.Printf("  FAILED %s: %.200s\n", found.rule, found.text)
		if !slices.ContainsFunc(e.failures, func(f failure) bool { return f.rule == found.rule }) {
			e.failures = append(e.failures, failure{found, p, folder})
		}
	}
	e.t.Errorf("%s has %d findings; see %s/findings.txt", name, len(findings), folder)
}

func firstOfEachRule(findings []finding) []finding {
	byRule := slices.Clone(findings)
	slices.SortStableFunc(byRule, func(a, b finding) int { return cmp.Compare(a.rule, b.rule) })
	return slices.CompactFunc(byRule, func(a, b finding) bool { return a.rule == b.rule })
}

// keep writes a round's plan, findings, logs and database to a folder.
func (e *explorer) keep(folder string, r *round) {
	require.NoError(e.t, os.RemoveAll(testkit.Path(e.t, folder)))
	e.write(folder, "plan.txt", r.plan.String())
	e.write(folder, "findings.txt", r.describe())
	e.write(folder, "database.txt", string(r.dump))
	e.write(folder, "postgres.log", string(r.serverLog))

	for name, logs := range r.logs {
		var text strings.Builder
		for _, log := range logs {
			text.WriteString(log.String())
		}
		e.write(folder, name+".log", text.String())
	}
}

func (e *explorer) write(folder, name, content string) {
	path := testkit.Path(e.t, folder)
	require.NoError(e.t, os.MkdirAll(path, 0o755))
	require.NoError(e.t, os.WriteFile(filepath.Join(path, name), []byte(content), 0o644))
}

// describe lists the findings of each sequence, followed by what it has done and seen between the faults.
func (r *round) describe() string {
	var text strings.Builder
	section := func(title string, findings []finding, events []event) {
		if len(findings) == 0 {
			return
		}
		fmt.Fprintf(&text, "=== %s\n", title)
		for _, found := range findings {
			fmt.Fprintf(&text, "FAILED %s: %s\n", found.rule, found.text)
		}

		events = slices.Concat(events, r.events)
		slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
		for _, happened := range events {
			fmt.Fprintf(&text, "%8.3f %s\n", happened.at.Seconds(), happened.text)
		}
	}

	fmt.Fprintf(&text, "Times are seconds since %s.\n", r.began.UTC().Format(time.RFC3339Nano))
	for _, q := range r.sequences {
		title := fmt.Sprintf("sequence %d: %s on %s of tenant %s", q.index, q.script.consumer.name, q.queue, q.tenant)
		section(title, q.findings, q.events)
	}
	section("the cluster", r.findings, nil)
	return text.String()
}

// reduceFailures shortens the first failure of each rule, and prints how to play it again.
func (e *explorer) reduceFailures() {
	for number, failed := range e.failures {
		fmt.Printf("\nReducing %q from %s\n", failed.rule, failed.folder)
		folder := filepath.Join(failed.folder, fmt.Sprintf("reduced-%d", number+1))
		failing := func(p plan) []int { return e.failing(p, failed.rule, folder) }
		r := reducer{roundsLeft: reductionRounds, failing: failing}
		reduced, hasRecurred := r.reduce(failed.plan, failed.sequence)

		e.write(folder, "plan.txt", fmt.Sprintf("# %s\n%s", failed.rule, reduced))
		if !hasRecurred {
			fmt.Println("It has not come again, so it depends on timing or on the other sequences.")
		}
		if len(reduced.scripts) == 1 {
			fmt.Print(reduced)
		}
		fmt.Printf("To play it again: make explore PLAN=%s/plan.txt\n", folder)
	}
}

// failing returns the sequences that break a rule. The folder gets the evidence of the last round that has any.
func (e *explorer) failing(p plan, broken rule, folder string) []int {
	r := e.play("reduction", p)
	if r == nil {
		return nil
	}

	var sequences []int
	for _, found := range filter(r.allFindings(), func(f finding) bool { return f.rule == broken }) {
		sequences = append(sequences, found.sequence)
	}
	if len(sequences) > 0 {
		e.keep(folder, r)
	}
	return sequences
}
