package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"waggle/cli/codes"
)

// ExplainCmd says what a code of the log or of an error means.
type ExplainCmd struct {
	Output
	Installation
	Code string `arg:"" optional:"" help:"Code to explain, such as WG0022 or 22. Omit to list all codes."`
}

// Run implements the command.
func (c *ExplainCmd) Run(s *Session) error {
	if c.Code == "" {
		all := slices.Clone(codes.All())
		for i, code := range all {
			all[i] = c.adapt(code)
		}
		return c.print(s.Stdout, all, func(w io.Writer) {
			rows := [][]string{{"CODE", "TEXT"}}
			for _, code := range all {
				rows = append(rows, []string{code.ID, code.Text})
			}
			table(w, rows)
		})
	}
	code, found := codes.Find(c.Code)
	if !found {
		var near []string
		for _, n := range codes.Near(c.Code) {
			near = append(near, n.ID)
		}
		if near == nil {
			return Fail(ExitUsage, fmt.Errorf("unknown code %q: expected WG and four digits; for the `code` in an HTTP response, see that response's `error` field", c.Code))
		}
		return Fail(ExitUsage, fmt.Errorf("unknown code %q; nearest: %s; run `waggle explain` to list all codes", c.Code, strings.Join(near, ", ")))
	}
	code = c.adapt(code)
	return c.print(s.Stdout, code, func(w io.Writer) {
		fmt.Fprintf(w, "%s  %s\n\nCause:   %s\nRemedy:  %s\n", code.ID, code.Text, code.Meaning, code.Remedy)
		switch {
		case code.Look == "":
		case strings.HasPrefix(code.Look, "waggle "):
			fmt.Fprintf(w, "\nTo investigate, run:\n  %s\n", code.Look)
		default:
			fmt.Fprintf(w, "\nTo investigate, run in psql:\n  %s;\n", code.Look)
		}
	})
}

// adapt rewrites the SQL and the commands of a code for --schema.
func (c *ExplainCmd) adapt(code codes.Code) codes.Code {
	name := c.Schema.name
	code.Text = name.SQL(code.Text)
	code.Meaning = name.Commands(name.SQL(code.Meaning))
	code.Remedy = name.Commands(name.SQL(code.Remedy))
	code.Look = strings.Trim(name.Commands("`"+name.SQL(code.Look)+"`"), "`")
	return code
}
