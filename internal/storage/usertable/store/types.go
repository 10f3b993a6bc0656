package store

import (
	"fmt"
	"slices"
	"strings"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/inspect"
)

// Groups of types, as the catalog names them.
var (
	textTypes    = []string{"text", "character varying"}
	integerTypes = []string{"bigint", "integer", "smallint"}
	keyTypes     = slices.Concat(textTypes, integerTypes, []string{"uuid"})
	jsonTypes    = []string{"jsonb", "json", "text"}
)

// Lengths of the longest values, in characters.
const (
	stateLength = len("processing")
	uuidLength  = 36
	// errorLength is where client/inbox cuts a handler's error.
	errorLength = 2000
)

// acceptedTypes returns the types on which all statements work. The first is the one that a repair converts to.
func acceptedTypes(kind usertable.Kind, column usertable.Column) []string {
	switch column.Default {
	case "id", "topic", "key", "idempotency_key", "aggregate_id", "correlation_id":
		return keyTypes
	case "payload":
		if kind == usertable.Outbox {
			return slices.Concat(jsonTypes, []string{"bytea", "character varying"})
		}
		return jsonTypes
	case "headers":
		return jsonTypes
	case "sequence":
		return []string{"bigint", "integer"}
	case "attempt":
		return []string{"integer", "bigint", "smallint"}
	case "claim_token":
		return []string{"uuid"}
	}

	if strings.HasPrefix(column.Definition, "timestamptz") {
		return []string{"timestamp with time zone"}
	}
	return textTypes
}

// minLength is the length of the longest value that waggle itself chooses for the column.
func minLength(kind usertable.Kind, column usertable.Column) int {
	switch {
	case column.Default == "state":
		return stateLength
	case column.Default == "consumption":
		return len("pull")
	case column.Default == "id" && kind == usertable.Inbox:
		return uuidLength
	}
	return 0
}

// conversion returns the expression that converts a column's values, or "" if that may fail or lose data.
func conversion(column, from, to string) string {
	isNumber := from == "numeric" || slices.Contains(integerTypes, from)
	switch {
	case to == "text":
		return column + "::text"
	case to == "jsonb" && from == "bytea":
		return "convert_from(" + column + ", 'UTF8')::jsonb"
	case to == "jsonb" && from == "character varying":
		return column + "::jsonb"
	case to == "jsonb":
		return "to_jsonb(" + column + ")"
	case to == "timestamp with time zone" && (from == "timestamp without time zone" || from == "date"):
		return column + "::timestamptz"
	case slices.Contains(integerTypes, to) && isNumber:
		return column + "::" + to
	}
	return ""
}

func (r *repair) checkType(column usertable.Column) {
	found := r.found(column.Default)
	accepted := acceptedTypes(r.table.Kind, column)
	isTooShort := found.MaxLength > 0 && found.MaxLength < minLength(r.table.Kind, column)
	if slices.Contains(accepted, found.Type) && !isTooShort {
		return
	}

	name, wanted := usertable.Quote(column.Name), accepted[0]
	using := conversion(name, found.Type, wanted)
	if using == "" || found.PartitionKey {
		r.refuse("column %s has the type %s and cannot be converted to %s; map %s to a new name in columnMapping",
			name, found.Type, wanted, column.Default)
		return
	}

	// PostgreSQL converts a default by itself, except to JSON.
	replacesDefault := wanted == "jsonb" && found.Filled
	if replacesDefault {
		r.alter(column, "drop default")
	}
	r.alter(column, "type "+wanted+" using "+using)
	if _, value, hasDefault := strings.Cut(column.Definition, " default "); hasDefault && replacesDefault {
		r.alter(column, "set default "+value)
	}
}

// checkInboxLimits returns an *inspect.Problem for a constraint that only some messages break.
func (t *Table) checkInboxLimits(layout *Layout) error {
	for _, name := range []string{"aggregate_id", "event_type"} {
		if layout.Columns[t.Column(name)].NotNull && !layout.HasInsertTrigger {
			const format = "table %s cannot store a message without %s; " +
				"run: alter table %[1]s alter column %[3]s drop not null;"
			return &inspect.Problem{Text: fmt.Sprintf(format, t.Name, name, usertable.Quote(t.Column(name)))}
		}
	}

	lastError := t.Column("last_error")
	if limit := layout.Columns[lastError].MaxLength; limit > 0 && limit < errorLength {
		const format = "table %s cannot store a long error of a worker; " +
			"run: alter table %[1]s alter column %[2]s type text;"
		return &inspect.Problem{Text: fmt.Sprintf(format, t.Name, usertable.Quote(lastError))}
	}
	return nil
}
