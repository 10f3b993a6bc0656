package inspect

import (
	"context"
	"fmt"
)

// Column is a column as the session may use it.
type Column struct {
	// Type has no modifiers.
	Type string `json:"type"`
	// Readable is set if the session may select the column.
	Readable bool `json:"readable"`
	// Writable is set if the session may update the column.
	Writable bool `json:"writable"`
}

// Columns returns the columns of a table, whose name is quoted. A table that does not exist has none.
func Columns(ctx context.Context, query Query, table string) (map[string]Column, error) {
	var columns map[string]Column
	if err := readJSON(ctx, query, &columns, "columns", table); err != nil {
		return nil, fmt.Errorf("inspect the columns of table %s: %w", table, err)
	}
	return columns, nil
}
