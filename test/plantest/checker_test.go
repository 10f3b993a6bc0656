package plantest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// checker explains statements in a database of its own.
type checker struct {
	t        *testing.T
	conn     *pgx.Conn
	planners []planner
}

// newChecker takes the online indexes and the settings of transactions from the source tree.
func newChecker(t *testing.T, tree fs.FS) *checker {
	t.Helper()
	database := pgtest.New(t, pgtest.Finalized(), pgtest.InSchema("waggle"))
	conn, err := pgtest.Connect(t.Context(), database.SuperURL)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(t.Context()) })
	exec(t, conn, "set search_path = waggle, public")
	exec(t, conn, "set waggle.locked = '1'") // flush statements read it, and the planner evaluates that

	indexes, err := fs.Glob(tree, "pg/schema/indexes/*.sql")
	require.NoError(t, err)
	for _, name := range indexes {
		exec(t, conn, readFile(t, tree, name))
	}
	createApplicationTables(t, conn)

	return &checker{t: t, conn: conn, planners: readPlanners(t, tree, database.URL)}
}

// result is what the plans of one statement have shown.
type result struct {
	// findings says under which planners and statistics each was seen.
	findings map[finding][]string
	// plans has the first plan with each finding, if -plans asks for it.
	plans map[finding]string
	err   error
}

// check returns the failures of the statements, by name.
func (c *checker) check(statements []statement) map[string][]string {
	tables := readCatalog(c.t, c.conn)
	results := make([]result, len(statements))
	for i := range results {
		results[i] = result{findings: map[finding][]string{}, plans: map[finding]string{}}
	}

	for _, known := range allStatistics {
		exec(c.t, c.conn, "reset plan_cache_mode")
		for table := range tables {
			if slices.ContainsFunc(statements, func(s statement) bool { return s.mentions(table) }) {
				known.prepare(c.t, c.conn, table)
			}
		}
		for _, p := range c.planners {
			if !slices.Contains(p.statistics, known.name) {
				continue
			}
			p.apply(c.t, c.conn)
			for i, s := range statements {
				for _, form := range s.forms {
					if p.runs(s, form) {
						c.inspect(tables, form, p, known, &results[i])
					}
				}
			}
		}
	}

	failures := map[string][]string{}
	for i, s := range statements {
		if found := results[i].failures(s.declared()); len(found) > 0 {
			failures[s.name] = found
		}
	}
	return failures
}

// inspect adds the findings of one plan to a result.
func (c *checker) inspect(tables catalog, form string, p planner, known statistics, r *result) {
	text, err := c.explain(form, "json")
	if err != nil {
		r.err = err
		return
	}
	var plans []struct{ Plan *node }
	require.NoError(c.t, json.Unmarshal([]byte(text), &plans))

	for _, f := range tables.inspect(plans[0].Plan, surroundings{}) {
		if p.tolerates(f, known) {
			continue
		}
		if *showPlans && r.plans[f] == "" {
			r.plans[f], err = c.explain(form, "text")
			require.NoError(c.t, err)
		}
		r.findings[f] = slices.Compact(append(r.findings[f], p.name+"/"+known.name))
	}
}

// explain returns the generic plan, which is the one that a connection keeps while the tables grow.
func (c *checker) explain(form, format string) (string, error) {
	if strings.Contains(form, "/*") {
		return "", errors.New("it has a /* comment that templates does not explain")
	}

	ctx, conn := c.t.Context(), c.conn.PgConn()
	prepared, err := conn.Prepare(ctx, "checked", form, nil)
	if err != nil {
		return "", err
	}
	defer func() { require.NoError(c.t, conn.Deallocate(ctx, "checked")) }()

	command := "explain (costs off, format " + format + ") execute checked"
	if count := len(prepared.ParamOIDs); count > 0 {
		command += "(null" + strings.Repeat(", null", count-1) + ")"
	}
	results, err := conn.Exec(ctx, command).ReadAll()
	if err != nil {
		return "", err
	}

	var plan strings.Builder
	for _, row := range results[0].Rows {
		plan.WriteString("\n" + string(row[0]))
	}
	return plan.String(), nil
}

// failures compares the findings with the tables that the statement declares.
func (r result) failures(declared []string) []string {
	if r.err != nil {
		return []string{"cannot be explained: " + r.err.Error()}
	}

	var failures []string
	for f, seen := range r.findings {
		if !slices.Contains(declared, f.table) {
			failure := fmt.Sprintf("%s: %s (%s)", f.table, f.problem, strings.Join(seen, ", "))
			failures = append(failures, failure+r.plans[f])
		}
	}

	findings := slices.Collect(maps.Keys(r.findings))
	for _, table := range declared {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.table == table }) {
			failures = append(failures, table+": no plan scans it; remove the declaration")
		}
	}
	slices.Sort(failures)
	return failures
}
