package store

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgx/v5"
)

// Layout is the definition of a table, as the catalog has it.
type Layout struct {
	// Kind is pg_class.relkind.
	Kind string `json:"kind"`
	// Columns are by their configured names.
	Columns map[string]Column `json:"columns"`
	Indexes []index           `json:"indexes"`
	// HasChildren is set for a partitioned table and for a parent in an inheritance tree.
	HasChildren bool `json:"hasChildren"`
	// HasInsertTrigger means that a trigger may fill columns that have no default.
	HasInsertTrigger bool `json:"hasInsertTrigger"`
	// Writers are the quoted names of the roles that may insert, other than the owner.
	Writers []string `json:"writers"`
	// NewSequence is a quoted name for a sequence in the table's schema.
	NewSequence string `json:"newSequence"`
}

// Column is a column as the catalog has it.
type Column struct {
	// Type has no modifiers. It is empty for a column that does not exist.
	Type string `json:"type"`
	// MaxLength is the limit of a varchar in characters, or zero.
	MaxLength int  `json:"maxLength"`
	NotNull   bool `json:"notNull"`
	// Filled is set for a column with a default or an identity.
	Filled       bool `json:"filled"`
	PartitionKey bool `json:"partitionKey"`
	// Generated is set for a column that PostgreSQL computes, and no statement may write.
	Generated bool `json:"generated"`
}

type index struct {
	Columns []string `json:"columns"`
	// UniqueOn is empty unless the index makes these columns unique in the whole table.
	UniqueOn   []string `json:"uniqueOn"`
	Deferrable bool     `json:"deferrable"`
	// Predicate is the condition of a partial index, as PostgreSQL prints it.
	Predicate string `json:"predicate"`
}

// The values of Layout.Kind that can be used.
const (
	ordinaryTable    = "r"
	partitionedTable = "p"
)

// readLayout returns a *MismatchError if the table cannot be used.
func (t *Table) readLayout(ctx context.Context) (*Layout, error) {
	var layout Layout
	err := t.Pool.QueryRow(ctx, sql("describe"), t.Name).Scan(&layout)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil, &MismatchError{Table: t.Name, Script: t.DDL()}
	}
	if err != nil {
		return nil, err
	}

	if err := compare(t.Table, &layout); err != nil {
		return nil, err
	}
	t.layout.Store(&layout)
	return &layout, nil
}

// Fit cuts a text to the column's length.
func (c Column) Fit(text string) string {
	if c.MaxLength == 0 || len(text) <= c.MaxLength {
		return text
	}
	characters := []rune(text)
	return string(characters[:min(len(characters), c.MaxLength)])
}

func (c Column) isInteger() bool { return slices.Contains(integerTypes, c.Type) }
