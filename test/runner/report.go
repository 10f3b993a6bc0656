package main

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"waggle/test/runner/suites"
)

// mostProblems bounds the list under the table. The output above it has them all.
const mostProblems = 20

// printTable aligns rows whose cells are separated by tabs.
func printTable(output io.Writer, rows []string) {
	table := tabwriter.NewWriter(output, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(table, strings.Join(rows, "\n"))
	_ = table.Flush()
}

func printSuites(output io.Writer, table []suites.Suite) {
	rows := []string{"NAME\tMINUTES\tWHAT IT CHECKS, AND ITS OPTIONS"}
	for _, suite := range table {
		minutes := "?"
		if suite.Usual > 0 {
			minutes = fmt.Sprintf("%.0f", suite.Usual.Minutes())
		}
		rows = append(rows, suite.Name+"\t"+minutes+"\t"+suite.Summary)
	}
	printTable(output, rows)
	_, _ = fmt.Fprint(output, "\nRun one with `make suite NAME=kafka`. It installs what it needs, and ARGS passes "+
		"flags to `go test`.\nThe minutes are those of two cores; ? marks a suite that has not been timed.\n")
}

// printOutcomes prints a row for each suite, and then what has failed.
func printOutcomes(output io.Writer, outcomes []outcome) {
	rows := []string{"", "SUITE\tRESULT\tTIME\tPASSED\tFAILED\tSKIPPED"}
	var problems []string
	for _, o := range outcomes {
		counts := "-\t-\t-"
		if o.testRuns > 0 {
			counts = fmt.Sprintf("%d\t%d\t%d", o.passed, o.failed, o.skipped)
		}
		rows = append(rows, fmt.Sprintf("%s\t%s\t%v\t%s", o.name, o.result(), o.elapsed.Round(time.Second), counts))
		for _, problem := range o.problems {
			problems = append(problems, fmt.Sprintf("FAILED in %s: %s", o.name, problem))
		}
	}
	printTable(output, rows)

	if len(problems) > mostProblems {
		problems = append(problems[:mostProblems], fmt.Sprintf("and %d more", len(problems)-mostProblems))
	}
	for _, problem := range problems {
		_, _ = fmt.Fprintln(output, problem)
	}
}

func (o outcome) result() string {
	switch {
	case len(o.problems) > 0:
		return "FAILED"
	case o.isEmpty():
		return "no test ran"
	}
	return "ok"
}

func (o outcome) isEmpty() bool { return o.testRuns > 0 && o.passed == 0 && o.failed == 0 }

// verdict fails if a suite has failed.
func verdict(outcomes []outcome) error {
	for _, o := range outcomes {
		if len(o.problems) > 0 {
			return errFailed
		}
	}
	return nil
}
