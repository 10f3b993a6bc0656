// Package codes lists waggle's warning, error and readiness codes, each with its cause and remedy. A code's meaning is
// stable across versions, but its text may change. docs/reference/codes.md is generated from this package.
package codes

import (
	"cmp"
	"slices"
	"strings"
)

// Code is one of them.
type Code struct {
	// ID is WG and four digits.
	ID string `json:"code"`
	// Text is what the log, the answer or the error says; "by route" where it differs.
	Text    string `json:"text"`
	Meaning string `json:"meaning"`
	Remedy  string `json:"remedy"`
	// Look is how to look deeper: an SQL query, or a command that begins with "waggle ". Empty where the line says it all.
	Look string `json:"look,omitempty"`
}

// All returns every code, in order.
func All() []Code { return slices.Clone(table) }

// Find understands WG0022, wg22 and 22.
func Find(name string) (Code, bool) {
	id := complete(name)
	i, found := slices.BinarySearchFunc(table, id, func(c Code, id string) int { return cmp.Compare(c.ID, id) })
	if !found {
		return Code{}, false
	}
	return table[i], true
}

// complete writes a code out.
func complete(name string) string {
	digits := strings.TrimPrefix(strings.ToUpper(strings.TrimSpace(name)), "WG")
	return "WG" + strings.Repeat("0", max(0, 4-len(digits))) + digits
}

// Near returns the codes before and after a name that is none, at most one each; nothing near a name without a number.
func Near(name string) []Code {
	id := complete(name)
	if strings.Trim(id[len("WG"):], "0123456789") != "" {
		return nil
	}
	i, _ := slices.BinarySearchFunc(table, id, func(c Code, id string) int { return cmp.Compare(c.ID, id) })
	return slices.Clone(table[max(0, i-1):min(len(table), i+1)])
}

// Document is docs/reference/codes.md.
func Document() string {
	var b strings.Builder
	b.WriteString(`# Codes

Every logged warning and error, and every ` + "`/health/ready`" + ` failure, has a ` + "`code`" + ` field. A code's meaning is stable
across versions, but its text may change. Debug and info entries need no action and have no code. In the Text column,
"by route" means that the message depends on the request.

` + "`waggle explain CODE`" + ` prints the same information. This page is generated from ` + "`cli/codes/table.go`" + `.

| Code | Text | Meaning | What to do |
|---|---|---|---|
`)
	for _, c := range table {
		text := c.Text
		if text != byRoute {
			text = "`" + text + "`"
		}
		b.WriteString("| " + c.ID + " | " + text + " | " + c.Meaning + " | " + c.Remedy + " |\n")
	}
	b.WriteString("\n## Diagnostics\n\nRun the queries in `psql` and the `waggle` commands in a shell.\n\n| Code | Query or command |\n|---|---|\n")
	for _, c := range table {
		if c.Look != "" {
			b.WriteString("| " + c.ID + " | `" + strings.ReplaceAll(c.Look, "|", `\|`) + "` |\n")
		}
	}
	return b.String()
}

// byRoute stands for texts that depend on what was asked for.
const byRoute = "by route"
