package plantest

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func sourceTree(files map[string]string) fstest.MapFS {
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return tree
}

func TestTheCheckTellsBadStatementsFromGoodOnes(t *testing.T) {
	t.Parallel()
	const unbounded = "without a bound on its first column"
	const scan = "select id from waggle.item where note = $1"
	cases := map[string]struct{ sql, failure string }{
		"probe":           {"select note from waggle.item where owner = $1 and id = $2", ""},
		"range":           {"select note from waggle.item where (owner, id) > ($1, $2) order by owner, id limit 1", ""},
		"own_columns":     {"select note from waggle.item where owner = $1 and id = length(note)", ""},
		"small_table":     {"select * from waggle.gate", ""},
		"declared":        {"-- Header.\n-- scans item: a reason\n" + scan, ""},
		"no_index":        {scan, "item: reads the whole table"},
		"second_column":   {"select note from waggle.item where id = $1", unbounded},
		"not_null":        {"select min(owner) from waggle.item", unbounded},
		"join_when_empty": {"select from unnest($1::int[]) n join waggle.item on owner = n", unbounded},
		"key_as_filter": {
			"select note from waggle.item where owner = $1 and id = any (array[(random() * 9)::int])",
			"could search item_pkey by [owner id]",
		},
		"bound_as_filter": {
			"select note from waggle.item where owner = $1 and id > (random() * 9)::int",
			"could also apply the bound on id",
		},
		"wrong_index": {
			"delete from waggle.replay where queue_id = $1 and group_name = $2 and id = $3",
			"could search replay_pkey by [id]",
		},
		"sorted": {
			"select note from waggle.item where owner = $1 order by id nulls first limit 1", "sorts what it finds",
		},
		"one_value_sorted": {
			"select note from waggle.item where owner = $1 and id between $2 and $2 order by id nulls first limit 1",
			"sorts what it finds",
		},
		"optional_part":    {"select note from waggle.item where owner = $1 /*all or note = '' all*/", "item: reads"},
		"second_statement": {"lock table waggle.gate; " + scan, "item: reads"},
		"no_reason":        {"-- scans item:\n" + scan, "item: reads"},
		"other_table":      {"-- scans queue: a reason\n" + scan, "item: reads"},
		"stale":            {"-- scans item: a reason\nselect 1", "remove the declaration"},
		"invalid":          {"select from waggle.{table}", "cannot be explained"},
		"unknown_marker":   {"select 1 /*more*/", "cannot be explained"},
	}

	files := map[string]string{"new/new.go": "package new\nconst q = `select note ` + `from waggle.item`"}
	for name, test := range cases {
		files["new/"+name+".sql"] = test.sql
	}
	c := newChecker(t, os.DirFS(*root))
	exec(t, c.conn, "create table waggle.item (owner int, id int, note text, primary key (owner, id))")
	failures := c.check(findStatements(t, sourceTree(files)))

	assert.Len(t, failures["new/new.go:2"], 1)
	for name, test := range cases {
		found := strings.Join(failures["new/"+name+".sql"], "\n")
		assert.Contains(t, found, test.failure, name)
		assert.Equal(t, test.failure == "", found == "", "%s: %s", name, found)
	}
}

func TestPlannersFollowTheCallers(t *testing.T) {
	t.Parallel()
	tree := sourceTree(map[string]string{
		"a/store/probed.sql": "", "a/store/shared.sql": "", "a/store/unknown.sql": "",
		"a/store/store.go": `package store
			func Probe() { pg.ReadIndexed(ctx, sql("probed")) }
			func Shared() { tx.Exec(sql("shared")) }
			func Unknown() { tx.Exec(sql("unknown")) }`,
		"a/a.go": `package a
			func request() { db.Write(ctx, store.Shared) }
			func round(f *pg.Fenced) { store.Shared() }`,
	})

	statements := findStatements(t, tree)
	require.Len(t, statements, 3)
	require.Equal(t, []string{indexed}, statements[0].planners)
	require.Equal(t, []string{general, job}, statements[1].planners)
	require.ElementsMatch(t, anyPool, statements[2].planners)
}

func TestEveryChangeOfThePlannerIsKnown(t *testing.T) {
	t.Parallel()
	changesPlanner := regexp.MustCompile(`(set_config\('|set local )(enable_|plan_cache_mode|\w+_cost)`)

	var found []string
	for _, s := range findStatements(t, os.DirFS(*root)) {
		if changesPlanner.MatchString(s.text) {
			found = append(found, s.name)
		}
	}
	require.ElementsMatch(t, []string{jobSettings, tieringSettings, relaySettings}, found, "see readPlanners")
}
