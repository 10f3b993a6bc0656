package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Severity says how much a finding matters.
type Severity string

const (
	// Problem is for what does not work or may lose messages.
	Problem Severity = "problem"
	// Warning is for what costs speed, or becomes a problem when it goes on.
	Warning Severity = "warning"
	// Remark is for what is good to know.
	Remark Severity = "remark"
)

// order is from the worst down.
var order = []Severity{Problem, Warning, Remark}

// Kind is what findings of one name have in common.
type Kind struct {
	Name     string
	Severity Severity
	Meaning  string
	Remedy   string
}

// Finding is one thing that was found.
type Finding struct {
	Name     string   `json:"name"`
	Severity Severity `json:"severity"`
	Text     string   `json:"text"`
	Remedy   string   `json:"remedy"`
}

// found makes a finding of a kind in the table.
func found(name, format string, args ...any) Finding {
	i := slices.IndexFunc(table, func(k Kind) bool { return k.Name == name })
	return Finding{Name: name, Severity: table[i].Severity, Text: fmt.Sprintf(format, args...), Remedy: table[i].Remedy}
}

// with replaces the remedy of the table by one that can be typed.
func (f Finding) with(format string, args ...any) Finding {
	f.Remedy = fmt.Sprintf(format, args...)
	return f
}

// Report is the outcome of an examination, the worst first.
type Report struct {
	Findings []Finding `json:"findings"`
	// Brokers is how many answered, Database whether it was looked at, PostgreSQL the version of its server.
	Brokers    int    `json:"brokers"`
	Database   bool   `json:"database"`
	PostgreSQL string `json:"postgresql"`
}

// Count is how many findings have the severity.
func (r *Report) Count(severity Severity) int {
	n := 0
	for _, f := range r.Findings {
		if f.Severity == severity {
			n++
		}
	}
	return n
}

// Has tells whether there is a finding of one of the names.
func (r *Report) Has(names ...string) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return slices.Contains(names, f.Name) })
}

// sorted puts the worst first; rules and their findings keep their order within a severity.
func sorted(findings []Finding) []Finding {
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Compare(slices.Index(order, a.Severity), slices.Index(order, b.Severity))
	})
	return findings
}

// Table writes all kinds as rows of Markdown, the worst first. It leaves out the remedies, which every finding has.
func Table() string {
	var b strings.Builder
	b.WriteString("| Finding | Severity | Meaning |\n|---|---|---|\n")
	for _, severity := range order {
		for _, k := range table {
			if k.Severity == severity {
				fmt.Fprintf(&b, "| `%s` | %s | %s |\n", k.Name, k.Severity, k.Meaning)
			}
		}
	}
	return b.String()
}
