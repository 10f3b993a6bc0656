package main

import (
	"fmt"
	"slices"
	"strings"
)

// taskResults is the output of -tasks.
type taskResults struct {
	Systems []taskResult `json:"systems"`
	Ratios  []taskRatio  `json:"ratios"`
}

// taskResult has the medians of a system's rounds, by the key of each measured figure.
type taskResult struct {
	System  string             `json:"system"`
	Medians map[string]float64 `json:"medians"`
}

func summarizeTasks(cases []*taskCase) taskResults {
	var results taskResults
	for _, c := range cases {
		medians := map[string]float64{}
		for figure := range c.samples[0] {
			medians[figure.key] = median(c.figures(figure))
		}
		results.Systems = append(results.Systems, taskResult{System: c.system.name, Medians: medians})
	}

	for _, comparison := range taskComparisons {
		if r, ok := comparison.compare(cases); ok {
			results.Ratios = append(results.Ratios, r)
		}
	}
	return results
}

// taskTables formats the results as Markdown.
func taskTables(results taskResults) string {
	if len(results.Ratios) == 0 {
		return taskFigureTable(results.Systems)
	}
	return taskFigureTable(results.Systems) + "\n" + taskRatioTable(results.Ratios)
}

// taskFigureTable has a column for each figure that some system has.
func taskFigureTable(results []taskResult) string {
	var columns []*taskFigure
	for _, figure := range taskFigures {
		if slices.ContainsFunc(results, func(r taskResult) bool { return r.cell(figure) != "" }) {
			columns = append(columns, figure)
		}
	}

	var table strings.Builder
	table.WriteString("| system |")
	for _, figure := range columns {
		fmt.Fprintf(&table, " %s |", figure.heading)
	}
	fmt.Fprintf(&table, "\n|---|%s\n", strings.Repeat("---|", len(columns)))

	for _, r := range results {
		fmt.Fprintf(&table, "| %s |", r.System)
		for _, figure := range columns {
			fmt.Fprintf(&table, " %s |", r.cell(figure))
		}
		table.WriteString("\n")
	}
	return table.String()
}

func (r taskResult) cell(figure *taskFigure) string {
	value, ok := r.Medians[figure.key]
	if !ok {
		return ""
	}
	return figure.format(value)
}

func taskRatioTable(ratios []taskRatio) string {
	var table strings.Builder
	fmt.Fprintln(&table, "| figure | system | to the best of | ratio | target |")
	fmt.Fprintln(&table, "|---|---|---|---|---|")

	for _, r := range ratios {
		fmt.Fprintf(&table, "| %s | %s | %s | %v | %s |\n",
			r.figure.heading, r.System, strings.Join(r.Peers, ", "), r.Ratio, r.verdict())
	}
	return table.String()
}

// verdict compares the median ratio with the target.
func (r taskRatio) verdict() string {
	if r.Target == 0 {
		return ""
	}

	bound, isMet := "at most", r.Ratio.Median <= r.Target
	if r.figure.isRate {
		bound, isMet = "at least", r.Ratio.Median >= r.Target
	}
	if isMet {
		return fmt.Sprintf("%s %g, met", bound, r.Target)
	}
	return fmt.Sprintf("%s %g, missed", bound, r.Target)
}
