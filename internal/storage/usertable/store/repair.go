package store

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"waggle/internal/storage/usertable"
)

// MismatchError means that a table cannot be used as it is.
type MismatchError struct {
	Table string
	// Script repairs the table. If no script can, it is empty and Cause says why.
	Script, Cause string
}

func (e *MismatchError) Error() string {
	if e.Cause != "" {
		return fmt.Sprintf("table %s cannot be used: %s", e.Table, e.Cause)
	}
	const format = "table %s lacks what the connector needs; correct table and columnMapping, or run:\n%s"
	return fmt.Sprintf(format, e.Table, e.Script)
}

// KeepLines tells the command line not to join the lines of the script.
func (*MismatchError) KeepLines() {}

// repair collects what separates a table from the one that is needed.
type repair struct {
	table  *usertable.Table
	layout *Layout
	script strings.Builder
	causes []string
}

// compare returns a *MismatchError unless every statement of the connector works on the layout.
func compare(table *usertable.Table, layout *Layout) error {
	if layout.Kind != ordinaryTable && layout.Kind != partitionedTable {
		const cause = "it is a view or another kind of relation; name a table instead"
		return &MismatchError{Table: table.Name, Cause: cause}
	}

	r := &repair{table: table, layout: layout}
	for _, column := range table.Columns {
		if column.Optional {
			continue
		}
		if r.found(column.Default).Type == "" {
			r.addColumn(column)
		} else {
			r.checkType(column)
			r.checkNulls(column)
		}
	}

	if table.Kind == usertable.Outbox {
		r.checkOutboxRows()
	} else {
		r.checkInboxRows()
	}
	for _, wanted := range table.Indexes {
		r.checkIndex(wanted)
	}

	if len(r.causes) > 0 {
		return &MismatchError{Table: table.Name, Cause: strings.Join(r.causes, "; ")}
	}
	if r.script.Len() > 0 {
		return &MismatchError{Table: table.Name, Script: r.script.String()}
	}
	return nil
}

// found returns a column by its default name.
func (r *repair) found(name string) Column { return r.layout.Columns[r.table.Column(name)] }

func (r *repair) alter(column usertable.Column, action string) {
	r.write("alter table " + r.table.Name + " alter column " + usertable.Quote(column.Name) + " " + action + ";")
}

func (r *repair) write(line string) { r.script.WriteString(line + "\n") }

func (r *repair) refuse(format string, args ...any) {
	r.causes = append(r.causes, fmt.Sprintf(format, args...))
}

func (r *repair) addColumn(column usertable.Column) {
	name := usertable.Quote(column.Name)
	if column.Default != "sequence" || !r.layout.HasChildren {
		definition := strings.TrimSuffix(column.Definition, " not null")
		r.write(fmt.Sprintf("alter table %s add column %s %s;", r.table.Name, name, definition))
		return
	}

	// PostgreSQL before 17 cannot add an identity column to a table with partitions.
	sequence := r.layout.NewSequence
	literal := "'" + strings.ReplaceAll(sequence, "'", "''") + "'"
	r.write(fmt.Sprintf("create sequence %s;", sequence))
	definition := "bigint not null default nextval(" + literal + ")"
	r.write(fmt.Sprintf("alter table %s add column %s %s;", r.table.Name, name, definition))
	r.write(fmt.Sprintf("alter sequence %s owned by %s.%s;", sequence, r.table.Name, name))
	for _, role := range r.layout.Writers {
		r.write(fmt.Sprintf("grant usage on sequence %s to %s;", sequence, role))
	}
}

// clearedColumns are set to null when a claim ends or a row is new.
var clearedColumns = []string{"claim_token", "lease_expires_at", "last_error"}

func (r *repair) checkNulls(column usertable.Column) {
	if r.found(column.Default).NotNull && slices.Contains(clearedColumns, column.Default) {
		r.alter(column, "drop not null")
	}
}

// checkOutboxRows makes sure that old and new rows are relayed, and in order.
func (r *repair) checkOutboxRows() {
	sequence := r.found("sequence")
	if sequence.Type == "" { // a new column is filled in physical order
		order := `"created_at", "id"`
		if r.found("created_at").Type == "" {
			order = `"id"`
		}
		r.write(r.table.SQL(`update "outbox" o set "sequence" = n.n from (select "id", row_number() over (order by ` +
			order + `) from "outbox") n (id, n) where o."id" = n.id;`))
	} else if !sequence.NotNull && !sequence.Filled {
		r.refuse("column %s has no default, and rows without it are never relayed; make it an identity column, "+
			"or map sequence to a new name in columnMapping", usertable.Quote(r.table.Column("sequence")))
	}

	state := r.found("state")
	if state.Type == "" {
		r.write(r.table.SQL(
			`-- All existing rows will be sent. To skip them, also run: update "outbox" set "state" = 'sent';`,
		))
	} else if !state.NotNull && !state.Filled {
		r.write(r.table.SQL(`alter table "outbox" alter column "state" set default 'pending';`))
	}
}

// receivedColumns are those that receive.sql writes, apart from the ID.
var receivedColumns = []string{
	"source", "idempotency_key", "aggregate_id", "event_type", "payload", "headers", "last_error", "state",
	"consumption", "created_at", "scheduled_at", "attempt",
}

// checkInboxRows makes sure that the broker's insert succeeds, and leaves a row that a worker can claim.
func (r *repair) checkInboxRows() {
	if r.layout.HasInsertTrigger {
		return
	}

	omitted := maps.Clone(r.layout.Columns)
	for _, name := range slices.Concat(receivedColumns, clearedColumns) {
		delete(omitted, r.table.Column(name))
	}
	delete(omitted, r.table.Column("id"))
	if r.found("updated_at").takesTime() {
		delete(omitted, r.table.Column("updated_at"))
	}
	if r.found("correlation_id").takesCorrelationID() {
		delete(omitted, r.table.Column("correlation_id"))
	}

	id := r.found("id")
	if id.isInteger() && !id.Filled {
		const format = "column %s is an integer without a default; make it an identity column"
		r.refuse(format, usertable.Quote(r.table.Column("id")))
	}

	for _, name := range slices.Sorted(maps.Keys(omitted)) {
		if omitted[name].NotNull && !omitted[name].Filled {
			const format = "column %s is NOT NULL and the broker has no value for it; give it a default"
			r.refuse(format, usertable.Quote(name))
		}
	}
}

func (r *repair) checkIndex(wanted usertable.Index) {
	if slices.ContainsFunc(r.layout.Indexes, func(found index) bool { return satisfies(found, wanted) }) {
		return
	}
	if wanted.Unique && r.layout.Kind == partitionedTable {
		r.checkPartitionedKey(wanted)
		return
	}
	if wanted.Unique && slices.ContainsFunc(r.layout.Indexes, func(found index) bool { return found.covers(wanted) }) {
		r.refuse("its unique constraint on %s is deferrable, which ON CONFLICT does not support; "+
			"recreate it as NOT DEFERRABLE", strings.Join(wanted.Columns, ", "))
		return
	}
	r.write(wanted.Definition)
}

// checkPartitionedKey handles a unique index that PostgreSQL cannot create, because it lacks the partition key.
func (r *repair) checkPartitionedKey(wanted usertable.Index) {
	id := r.found("id")
	isID := slices.Equal(wanted.Columns, []string{r.table.Column("id")})
	isGenerated := id.Type == "" || id.Type == "uuid" || id.Filled
	if !isID || !isGenerated {
		r.refuse("it is partitioned, and has no unique index on exactly (%s) to tell rows apart; "+
			"use a table without partitions, or partition it by those columns", strings.Join(wanted.Columns, ", "))
		return
	}

	// Generated IDs are unique without a constraint.
	wanted.Unique = false
	wanted.Definition = strings.Replace(wanted.Definition, "create unique index", "create index", 1)
	r.checkIndex(wanted)
}

func satisfies(found index, wanted usertable.Index) bool {
	if !wanted.Unique {
		return containsAll(found.Columns, wanted.Columns)
	}
	isConflictTarget := len(wanted.Columns) > 1
	return found.covers(wanted) && (!found.Deferrable || !isConflictTarget)
}

// covers reports whether the index makes exactly the wanted columns unique.
func (i index) covers(wanted usertable.Index) bool {
	return len(i.UniqueOn) == len(wanted.Columns) && containsAll(i.UniqueOn, wanted.Columns)
}

func containsAll(found, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(column string) bool { return !slices.Contains(found, column) })
}
