package cli

import (
	"context"
	"io"
	"slices"
	"strconv"
	"strings"

	"waggle/api/frontend/limittext"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// maxListedValues is the most that one request returns.
const maxListedValues = 1000

type limitListCmd struct {
	Remote
	App   string  `arg:"" help:"App's name."`
	Name  string  `env:"-" help:"List only this limit."`
	For   *string `env:"-" placeholder:"VALUE" help:"List only this value, whether or not it has an override."`
	Limit int     `env:"-" default:"1000" help:"Maximum number of values to list, up to 1000."`
	After string  `env:"-" help:"Continue an earlier list, with the text that it printed."`
}

// Help implements kong.HelpProvider.
func (c *limitListCmd) Help() string {
	return `Each limit has a row, followed by its values that have an override or a hold. RATE and CONCURRENCY ` +
		`include overrides. HELD counts the queued jobs of all priorities, and a + marks a minimum.`
}

// Run implements the command.
func (c *limitListCmd) Run(ctx context.Context, s *Session) error {
	if err := taskinfo.CheckName("APP", c.App); err != nil {
		return usageError("%v", err)
	}
	if c.Limit < 1 || c.Limit > maxListedValues {
		return usageError("--limit must be from 1 to %d; use --after to list more", maxListedValues)
	}
	if err := checkLimitValue(c.For); err != nil {
		return err
	}

	query := client.LimitQuery{App: c.App, Name: c.Name, Value: c.For, After: c.After, Limit: c.Limit}
	send := func(cl *client.Client) (client.LimitList, error) {
		list, err := cl.Admin().Limits(ctx, query)
		return list, named("list limits", err)
	}
	return request(c, s, send, c.write)
}

func (c *limitListCmd) write(w io.Writer, list client.LimitList) {
	switch {
	case len(list.Limits) > 0:
		table(w, limitRows(list))
	case c.Name != "":
		printf(w, "app %s has no limit %s; leave out --name to list its limits\n", c.App, c.Name)
	default:
		printf(w, "app %s has no limits\n", c.App)
	}

	if list.Truncated {
		printf(w, "more values follow; continue with --after %s\n", show.ShellWord(list.NextAfter))
	}
}

func limitRows(list client.LimitList) [][]string {
	values := map[string][][]string{}
	for i := range list.Values {
		use := &list.Values[i]
		value := "(no encryption key)"
		if use.Value != nil {
			value = show.ShellWord(*use.Value)
		}
		values[use.Name] = append(values[use.Name], limitRow(use, value))
	}

	rows := [][]string{{"LIMIT", "VALUE", "RATE", "CONCURRENCY", "RUNNING", "HELD", "NOTES"}}
	for i := range list.Limits {
		limit := &list.Limits[i]
		switch {
		case len(limit.Tasks) == 0:
			rows = append(rows, limitRow(&limit.LimitUse, "-", "no task has this limit"))
		case limit.By != "":
			rows = append(rows, limitRow(&limit.LimitUse, "(each "+limit.By+")"))
		default:
			rows = append(rows, limitRow(&limit.LimitUse, "-"))
		}

		sortRows(values[limit.Name], 1)
		rows = append(rows, values[limit.Name]...)
	}

	hasNotes := func(row []string) bool { return row[len(row)-1] != "-" }
	if !slices.ContainsFunc(rows[1:], hasNotes) {
		return withoutColumn(rows, "NOTES")
	}
	return rows
}

func limitRow(use *client.LimitUse, value string, notes ...string) []string {
	rate, concurrency := "-", "-"
	if use.Rate > 0 {
		rate = limittext.Rate(use.Rate, use.Per)
	}
	if use.Concurrency > 0 {
		concurrency = strconv.Itoa(use.Concurrency)
	}

	if !use.HeldUntil.IsZero() {
		notes = append(notes, "on hold until "+show.Time(use.HeldUntil))
	}
	declared := limittext.Numbers(use.Declared, use.Per)
	if declared != "" && use.Override != (client.LimitOverride{}) {
		notes = append(notes, "overrides "+declared)
	}
	return []string{
		use.Name, value, rate, concurrency, number(use.Running), countOrMore(use.Held, use.HeldIsMinimum),
		show.OrDash(strings.Join(notes, "; ")),
	}
}
