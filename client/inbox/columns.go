package inbox

import (
	"context"
	"strings"

	"waggle/internal/storage/usertable/inspect"
)

// updatedAtMarker comments out the line of each published statement that sets updated_at.
const updatedAtMarker = "--+"

// optionalColumns says which of the columns that a table may lack the worker can use.
type optionalColumns struct {
	updatedAt, correlationID bool
}

func (w *worker[T]) readColumns(ctx context.Context) error {
	found, err := inspect.Columns(ctx, w.queryText, w.table.Name)
	if err != nil {
		return err
	}

	updatedAt := found[w.table.Column("updated_at")]
	w.columns.Store(&optionalColumns{
		updatedAt:     updatedAt.Writable && updatedAt.Type == "timestamp with time zone",
		correlationID: found[w.table.Column("correlation_id")].Readable,
	})
	return nil
}

// statement adapts a published statement to the columns. A claim also returns the correlation ID.
func (c *optionalColumns) statement(name string) string {
	text := statements.Text(name)
	if c.updatedAt {
		text = strings.Replace(text, updatedAtMarker, "", 1)
	}

	switch {
	case name != "claim":
		return text
	case c.correlationID:
		return text + `, coalesce("correlation_id"::text, '')`
	}
	return text + ", ''"
}
