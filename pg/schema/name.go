package schema

import (
	"context"
	"fmt"

	"waggle/internal/storage/namespace"
)

// nameOf returns the schema that q's statements are rewritten for. A pool or transaction can only be asked.
func nameOf(ctx context.Context, q Querier) (namespace.Name, error) {
	var name string
	if err := q.QueryRow(ctx, sqlText("schema_name")).Scan(&name); err != nil {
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
