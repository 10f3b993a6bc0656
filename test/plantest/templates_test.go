package plantest

import (
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// template says what Go code puts in the place of a placeholder. A statement is checked with each of the values.
type template struct {
	// under is the start of the paths that it applies to.
	under       string
	placeholder string
	// values may name a file beside the statement as <name.sql>. That file is then checked only as a part of others.
	values []string
}

const (
	outboxStore = "feature/outbox/store/"
	userTables  = "internal/storage/usertable/"
	sequences   = "pg/internal/sequences/sql/"
)

// templates apply in this order. A placeholder that is missing here fails the check.
var templates = []template{
	{"broker/internal/delivery/store/", "/*skip*/", []string{"", "skip locked"}},
	{"feature/timer/store/", "/*except*/", []string{"", "<due_except.sql>"}},
	{"feature/job/store/", "/*copied*/", []string{"", "<has_copy.sql>"}},
	// The part is find_dropped.sql, which is also a statement of its own.
	{"feature/job/store/", "/*dropped*/", []string{"select $4::int::text"}},
	{"feature/joblist/store/", "/*picked*/", []string{
		"<pick_few_timers.sql>", "<pick_tenant_timers.sql>", "<pick_dead_timers.sql>",
	}},

	{outboxStore + "age_by_time", `"due" d`, []string{"<due_by_time.sql> d"}},
	{outboxStore + "few_are_due", `"due" d`, []string{"<due_by_time.sql> d"}},
	{outboxStore, `"due" d`, []string{"<due_by_sequence.sql> d", "<due_by_time.sql> d"}},
	{outboxStore, `"bound"`, []string{"<bound.sql>"}},
	{outboxStore, `"rows" r`, []string{"<builtin_rows.sql> r", "<own_rows.sql> r"}},
	{outboxStore, "{rows}", []string{"<replay_rows.sql>"}},
	{outboxStore, `"ids"`, []string{"$1::text[]::uuid[]"}},
	{outboxStore, "{format}", []string{"text"}},
	{outboxStore, "{headers type}", []string{"jsonb"}},

	{userTables, "{unfilled columns}", []string{""}},
	{userTables, "{unfilled values}", []string{""}},
	{userTables, "{aggregate type}", []string{"text"}},
	{userTables, "{table}", []string{`"outbox"`}},
	{userTables, "{column}", []string{"sequence"}},
	{userTables, "{condition}", []string{"true"}},
	{userTables + "inspect/store/try_policies", "coalesce(%s", []string{"coalesce(true"}},
	{userTables + "inspect/store/try_policies", "%s", []string{`"outbox"`}},

	// These statements run for each column that holds IDs from a sequence. One without an index stands for all.
	{sequences + "highest_in_array", "{table}", []string{"lease"}},
	{sequences + "highest_in_array", "{column}", []string{"cursor_ids"}},
	{sequences, "{table}", []string{"touched"}},
	{sequences, "{column}", []string{"partition_id"}},
	{sequences, "{sequence}::", []string{"'waggle.queue_id_seq'::"}},
	{sequences, "{sequence}", []string{"waggle.queue_id_seq"}},
	{sequences, "{values}", []string{"('waggle.queue_id_seq', 1)"}},
	{sequences, "{jump}", []string{"1"}},
	{sequences, "{margin}", []string{"1"}},

	{"pg/internal/lineage/", ":table", []string{"1"}},
	{"pg/internal/lineage/", ":writer", []string{"1"}},
	{"pg/internal/lineage/", ":database", []string{"1"}},
	{"pg/internal/lineage/", ":started", []string{"1"}},
	{"pg/internal/lineage/", ":pooled", []string{"true"}},
	{"pg/internal/pgsettings/", ":names", []string{"'{}'"}},
	{"pg/internal/pgsettings/", ":values", []string{"'{}'"}},
	{"pg/internal/pgsettings/", ":local", []string{"true"}},

	{"", `"outbox"`, []string{applicationPrefix + "outbox"}},
	{"", `"inbox"`, []string{applicationPrefix + "inbox"}},
}

var (
	included = regexp.MustCompile(`<(\w+\.sql)>`)
	// optionalPart matches /*name ... name*/, which Go code uncomments when the schema or the request needs it.
	optionalPart = regexp.MustCompile(`(?s)/\*(\w+|\+)\s(.*?)\s(?:\w+|\+)\*/`)
)

// expand gives each statement its forms, and leaves out the files that are parts of others.
func expand(t *testing.T, tree fs.FS, statements []statement) []statement {
	t.Helper()
	parts := map[string]bool{}
	for i, s := range statements {
		include := func(reference string) string {
			name := path.Join(path.Dir(s.name), strings.Trim(reference, "<>"))
			parts[name] = true
			return withoutComments(readFile(t, tree, name))
		}

		forms := slices.DeleteFunc(split(withoutComments(s.text), ";"), hasNoPlan)
		for _, template := range templates {
			if strings.HasPrefix(s.name, template.under) {
				forms = template.apply(forms, include)
			}
		}

		for _, form := range forms {
			without, with := optionalPart.ReplaceAllString(form, ""), optionalPart.ReplaceAllString(form, " $2 ")
			statements[i].forms = append(statements[i].forms, slices.Compact([]string{without, with})...)
		}
	}
	return slices.DeleteFunc(statements, func(s statement) bool { return parts[s.name] })
}

func (t template) apply(forms []string, include func(reference string) string) []string {
	var applied []string
	for _, form := range forms {
		if !strings.Contains(form, t.placeholder) {
			applied = append(applied, form)
			continue
		}
		for _, value := range t.values {
			value = included.ReplaceAllStringFunc(value, include)
			applied = append(applied, strings.ReplaceAll(form, t.placeholder, value))
		}
	}
	return applied
}
