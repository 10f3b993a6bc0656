package schema

import (
	"context"
	_ "embed"
	"fmt"

	"waggle/internal/lib/namespace"
)

//go:embed sql/schema_name.sql
var schemaNameSQL string

// nameOf returns the schema that q's statements are rewritten for. A pool or transaction can only be asked.
func nameOf(ctx context.Context, q Querier) (namespace.Name, error) {
	var name string
	if err := q.QueryRow(ctx, schemaNameSQL).Scan(&name); err != nil {
		return namespace.Name{}, fmt.Errorf("read schema name: %w", err)
	}
	return namespace.Parse(name)
}

// rename rewrites the definitions of a shape, which is recorded for the default schema.
func (s Shape) rename(name namespace.Name) {
	for _, table := range s {
		for key, column := range table.Columns {
			column.Default = name.SQL(column.Default)
			table.Columns[key] = column
		}

		for key, constraint := range table.Keys {
			constraint.Definition = name.SQL(constraint.Definition)
			table.Keys[key] = constraint
		}

		for key, definition := range table.Indexes {
			table.Indexes[key] = name.SQL(definition)
		}
	}
}
