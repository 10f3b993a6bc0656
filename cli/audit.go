package cli

import (
	"context"
	"io"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/feature/audittrail"
)

// maxAuditLimit bounds the entries that the command holds in memory.
const maxAuditLimit = 10_000

type auditCmd struct {
	Remote
	Queue   string `env:"-" help:"List only changes to this queue and its groups, schedules and dead letters."`
	Subject string `env:"-" help:"List only changes by this API key or token subject."`
	Action  string `env:"-" help:"List only this action, such as queue.delete."`
	Since   string `env:"-" help:"List only changes since a date such as 2031-04-05, or within an age such as 7d."`
	After   string `env:"-" help:"Continue an earlier list from the position that it printed."`
	Limit   int    `env:"-" default:"100" help:"Maximum number of entries, up to 10000."`
}

// Run implements the command.
func (c *auditCmd) Run(ctx context.Context, s *Session) error {
	query, err := c.query()
	if err != nil {
		return err
	}

	read := func(cl *client.Client) (audittrail.Page, error) {
		page, err := readAudit(ctx, cl, query)
		if err == nil && len(page.Rows) == 0 {
			noteMissing(s, exists.AuditedQueue(ctx, cl, c.Queue))
		}
		return page, err
	}
	return request(&c.Remote, s, read, writeAudit)
}

func (c *auditCmd) query() (client.AuditQuery, error) {
	query := client.AuditQuery{Queue: c.Queue, Subject: c.Subject, Action: c.Action, After: c.After, Limit: c.Limit}
	if c.Limit < 1 || c.Limit > maxAuditLimit {
		return query, usageError("--limit %d: must be from 1 to %d", c.Limit, maxAuditLimit)
	}
	if c.Since == "" {
		return query, nil
	}

	since, err := parsePosition("--since", c.Since)
	if err != nil || since.end {
		const format = "--since %q: must be a date such as 2031-04-05 or 2031-04-05T06:07:08Z, or an age such as 7d"
		return query, usageError(format, c.Since)
	}
	query.Since = since.at
	query.MaxAge = since.age
	return query, nil
}

// readAudit joins pages until it has query.Limit entries.
func readAudit(ctx context.Context, cl *client.Client, query client.AuditQuery) (audittrail.Page, error) {
	entries := []client.AuditEntry{}
	for {
		page, err := cl.Audit(ctx, query)
		if err != nil {
			return page, err
		}

		entries = append(entries, page.Rows...)
		query.After = page.NextAfter
		query.Limit -= len(page.Rows)
		if !page.Truncated || len(page.Rows) == 0 || query.Limit <= 0 {
			page.Rows = entries
			return page, nil
		}
	}
}

func writeAudit(w io.Writer, page audittrail.Page) {
	if len(page.Rows) == 0 {
		printf(w, "no changes found\n")
		return
	}

	heading := []string{"TIME", "SUBJECT", "VIA", "ADDRESS", "ACTION", "QUEUE", "TARGET", "CHANGE"}
	pageTable(w, page, heading, func(e client.AuditEntry) []string {
		return []string{
			show.Time(e.Time), show.OrDash(e.Subject), e.Via, show.OrDash(audittrail.Origin(e)), e.Action,
			show.OrDash(e.Queue), show.OrDash(e.Target), show.OrDash(audittrail.Describe(e)),
		}
	})
}

// audited returns the context for a command that changes the database itself.
func (d *Database) audited(ctx context.Context, s *Session) context.Context {
	address, err := d.direct()
	if err != nil {
		return ctx // the command cannot connect either, and reports that
	}
	return audittrail.Direct(ctx, address, newLogger(s.Stderr, "info"))
}
