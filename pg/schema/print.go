package schema

import (
	"context"
	"fmt"
	"math"
	"strings"

	leftovers "waggle/internal/storage/leftover/store"
	"waggle/internal/storage/pgconnect"
)

// Script is the SQL that Up would run, for a role that may do more than brokers': `waggle migrate up --print`. It may be run
// again. The result is empty when nothing is due.
func (m *Migration) Script(ctx context.Context, target int) (string, error) {
	if err := m.checkTarget(target); err != nil {
		return "", err
	}
	at, err := readPlace(ctx, m.conn, m.options.Steps)
	if err != nil {
		return "", err
	}
	hasSchema, _, err := look(ctx, m.conn)
	if err != nil {
		return "", err
	}
	steps := m.options.Steps
	if target != 0 {
		steps = upTo(steps, target)
	}
	steps = due(steps, at.withoutHold())
	if len(steps) == 0 && at.hold == nil {
		return "", nil
	}
	name := pgconnect.SchemaOf(m.conn)
	var b script
	fmt.Fprintf(&b, "-- Pending migrations of waggle %s. The database is at step %d.\n", m.options.Build, at.current)
	b.WriteString(`-- Run it with psql as a role that may create the schema. It is safe to run again.
-- Brokers need nothing but this afterwards:
--   grant usage on schema waggle to BROKERS;
--   grant select, insert, update, delete on all tables in schema waggle to BROKERS;
--   grant usage on all sequences in schema waggle to BROKERS;
\set ON_ERROR_STOP on
set lock_timeout = '150ms';
set statement_timeout = 0;
`)
	if at.empty {
		b.create(steps, m.options.Build, hasSchema, name.LockKey(""))
		return name.Commands(name.SQL(b.String())), nil
	}
	if at.hold != nil {
		b.statement("delete from waggle.setting where name = 'schema_hold'")
	}
	for _, step := range steps {
		tables, err := leftovers.FindNewer(ctx, m.conn, step.Version)
		if err != nil {
			return "", fmt.Errorf("find leftover tables of step %s: %w", step.File, err)
		}
		if len(tables) > 0 {
			b.WriteString("\n-- A restore or rollback has left these tables behind.\n")
			b.statement(emptyingStatement(step, tables))
		}
	}
	b.upgrade(steps, m.options.Build)
	return name.Commands(name.SQL(b.String())), nil
}

// script builds input for psql.
type script struct{ strings.Builder }

func (b *script) statement(text string) { b.WriteString("\n" + text + ";\n") }

// create writes the equivalent of applier.create.
func (b *script) create(steps []Step, build string, hasSchema bool, lockKey int32) {
	var body script
	if !hasSchema {
		body.statement("create schema if not exists waggle")
	}
	body.statement(strings.TrimRight(sqlText("create_trail"), "\n"))
	for _, step := range steps {
		fmt.Fprintf(&body, "\n-- %s\n", step.File)
		if step.RaisesFloor {
			body.statement(fmt.Sprintf("update waggle.gate set system_floor = %d", step.Version))
		}
		for _, s := range step.Statements {
			body.statement(s.Text)
		}
		body.record(step, build)
	}
	_, _ = fmt.Fprintf(b, sqlText("script_create"), Product, lockKey, body.String(), steps[len(steps)-1].Version)
}

// upgrade writes the steps as short transactions that can run beside traffic.
func (b *script) upgrade(steps []Step, build string) {
	lastFloor := floorAt(steps, math.MaxInt)
	for _, step := range steps {
		fmt.Fprintf(b, "\n-- %s\n", step.File)
		if step.RaisesFloor {
			b.statement(fmt.Sprintf(sqlText("script_floor"), step.Version, lastFloor, int(LiveWithin.Seconds())))
		}
		for _, group := range grouped(step.Statements) {
			if len(group) == 1 {
				b.statement(group[0].Text)
				continue
			}
			b.statement("begin")
			for _, s := range group {
				b.statement(s.Text)
			}
			b.statement("commit")
		}
		b.record(step, build)
	}
}

func (b *script) record(step Step, build string) {
	b.statement(fmt.Sprintf("insert into waggle.schema_step (scope, version, name, build) values (%s, %d, %s, %s) on conflict do nothing",
		literal(string(step.Scope)), step.Version, literal(step.Name), literal(build)))
}

func literal(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

// Check compares the tables with what this build needs; see CheckShape. The error is a *GateError when the build must not run on
// the database at all: what mends the tables for it would take away what newer builds have done.
func (m *Migration) Check(ctx context.Context) ([]Difference, error) {
	if err := Recognise(ctx, m.conn, m.options.Steps); err != nil {
		return nil, err
	}
	build := ThisBuild(m.options.Build)
	state, err := ReadState(ctx, m.conn, build)
	if err != nil {
		return nil, err
	}
	if err := Check(build, state); err != nil {
		return nil, err
	}
	harmless, err := CheckShape(ctx, m.conn)
	return harmless, err
}
