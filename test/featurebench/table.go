package main

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// limit is the ratio to the best of a row above which a figure is marked.
const limit = 3

// cell holds the measurements of one feature through one interface.
type cell struct {
	warm, cold []float64
}

func (c *cell) add(more cell) {
	c.warm = append(c.warm, more.warm...)
	c.cold = append(c.cold, more.cold...)
}

// table has a cell for each row and subject.
type table struct {
	rows     []row
	subjects []*subject
	cells    [][]cell
}

func newTable(rows []row, subjects []*subject) *table {
	t := &table{rows: rows, subjects: subjects}
	for range rows {
		t.cells = append(t.cells, make([]cell, len(subjects)))
	}
	return t
}

// String returns the table in Markdown.
func (t *table) String() string {
	var text strings.Builder
	text.WriteString("| Milliseconds, warm / cold |")
	for _, s := range t.subjects {
		fmt.Fprintf(&text, " %s |", s.name)
	}
	fmt.Fprintf(&text, "\n|---|%s\n", strings.Repeat("--:|", len(t.subjects)))

	for i, r := range t.rows {
		fmt.Fprintf(&text, "| %s |", r.title)
		for j := range t.subjects {
			fmt.Fprintf(&text, " %s |", t.format(i, j))
		}
		text.WriteString("\n")
	}
	return text.String()
}

func (t *table) format(i, j int) string {
	c := t.cells[i][j]
	if len(c.cold) == 0 {
		return "–"
	}

	bestWarm, bestCold := math.Inf(1), math.Inf(1)
	for _, other := range t.cells[i] {
		bestWarm = min(bestWarm, median(other.warm))
		bestCold = min(bestCold, median(other.cold))
	}

	allowed := limit * bestCold
	if t.subjects[j].work == nil {
		allowed += float64(t.rows[i].starts) * t.startTime(j)
	}

	cold := figure(median(c.cold), allowed)
	if len(c.warm) == 0 {
		return cold
	}
	return figure(median(c.warm), limit*bestWarm) + " / " + cold
}

// startTime returns the time of a subject's process start, or 0 if that row is not selected.
func (t *table) startTime(j int) float64 {
	i := slices.IndexFunc(t.rows, func(r row) bool { return r.name == startRow })
	if i < 0 {
		return 0
	}
	return median(t.cells[i][j].cold)
}

// figure has at least two digits, and is bold if the value is over the allowed one.
func figure(value, allowed float64) string {
	decimals := 0
	switch {
	case value < 1:
		decimals = 2
	case value < 10:
		decimals = 1
	}

	text := strconv.FormatFloat(value, 'f', decimals, 64)
	if value > allowed {
		return "**" + text + "**"
	}
	return text
}

// median is infinite without values, so that an empty cell is never the best.
func median(values []float64) float64 {
	if len(values) == 0 {
		return math.Inf(1)
	}
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
