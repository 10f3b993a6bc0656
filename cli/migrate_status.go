package cli

import (
	"context"
	"fmt"
	"io"

	"waggle/pg/schema"
)

// MigrateStatusCmd shows where everybody stands.
type MigrateStatusCmd struct{ Migrator }

// Run implements the command.
func (c *MigrateStatusCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	status, err := m.Status(ctx, schema.ThisBuild(s.Version))
	if err != nil {
		return databaseError(err)
	}
	return c.print(s.Stdout, status, func(w io.Writer) {
		writeStatus(w, status)
	})
}

func writeStatus(w io.Writer, status *schema.Status) {
	d, b := status.Database, status.Build
	at := fmt.Sprintf("version %d, minimum compatible version %d, minimum reader format %d, new queues write record format %d", d.Current, d.Floor, d.RecordFloor, d.RecordFormat)
	if d.Current == 0 {
		at = "no waggle schema"
	}
	rows := [][]string{
		{"database", at},
		{"build", fmt.Sprintf("%s, requires schema version %d, supports up to version %d and record format %d", b.Version, b.Needs, b.Knows, b.RecordKnows)},
	}
	if d.Hold != nil {
		rows = append(rows, []string{"hold", fmt.Sprintf("at version %d, until `waggle migrate up`", *d.Hold)})
	}
	switch b.Verdict {
	case schema.Admitted:
		rows = append(rows, []string{"gate", "open: this build is compatible with the database"})
	case schema.Older:
		rows = append(rows, []string{"gate", string(b.Verdict) + ": the database is older than this build requires"})
	case schema.Newer:
		rows = append(rows, []string{"gate", string(b.Verdict) + ": the database is newer than this build supports"})
	}
	if len(b.Pending) > 0 {
		rows = append(rows, []string{"pending", fmt.Sprintf("migrations %s, applied by `waggle migrate up` or at broker startup", numbers(b.Pending))})
	}
	if len(b.PendingFinalize) > 0 {
		rows = append(rows, []string{"to finalize", fmt.Sprintf("migrations %s, applied by `waggle migrate finalize`", numbers(b.PendingFinalize))})
	}
	moved := status.MovedQueues()
	switch {
	case len(moved) > 0:
		rows = append(rows, []string{"queues", fmt.Sprintf("%d, of which %d use a record format other than 1", len(status.Queues), len(moved))})
	case d.Current > 0:
		rows = append(rows, []string{"queues", fmt.Sprintf("%d, all at record format 1", len(status.Queues))})
	}
	table(w, rows)
	if len(status.Brokers) > 0 {
		fmt.Fprintln(w)
		rows = [][]string{{"BROKER", "VERSION", "REQUIRES", "SUPPORTS", "RECORDS", "SEEN", "BLOCKS"}}
		for _, m := range status.Brokers {
			blocks := "no"
			if m.Blocks {
				blocks = "finalize"
			}
			rows = append(rows, []string{
				m.Name, m.Version, number(int64(m.Needs)), number(int64(m.Knows)), number(int64(m.RecordKnows)), fmt.Sprintf("%.0f s ago", m.SeenAgo), blocks,
			})
		}
		table(w, rows)
	}
	if len(moved) > 0 {
		const most = 20
		fmt.Fprintln(w)
		writeQueues(w, moved[:min(len(moved), most)])
		if len(moved) > most {
			fmt.Fprintln(w, "run `waggle migrate queue status` for the full list")
		}
	}
}
