package doctor

import (
	"fmt"
	"slices"
	"strings"

	"waggle/internal/domain/health"
	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// gate judges where the schema stands for brokers of this build.
func gate(f *Facts) []Finding {
	if f.Database == nil || f.Database.Schema == nil {
		return nil
	}
	var out []Finding
	d, b := f.Database.Schema.Database, f.Database.Schema.Build
	if d.Current > 0 && b.Verdict != schema.Admitted && f.served() {
		// Only this program is of the wrong release.
		return []Finding{found("not-looked-at", "leader, jobs and queues not checked: %s the database is at migration %d, which is compatible with its brokers but not with waggle %s",
			b.Verdict, d.Current, b.Version).with("Run `waggle doctor` from the same release as the brokers.")}
	}
	switch {
	case d.Current == 0:
		return []Finding{found("gate-closed", "%s the database has no %s schema", schema.CodeDatabaseOlder, f.schema).
			with("Start a broker on it or run `waggle migrate up`. " +
				"If the schema should already exist, check the database name and --schema.")}
	case b.Verdict == schema.Older:
		out = append(out, found("gate-closed", "%s the database is at migration %d but waggle %s requires migration %d", b.Verdict, d.Current, b.Version, b.Needs).
			with("Start a broker of this release, or run `waggle migrate up`."))
	case b.Verdict != schema.Admitted:
		out = append(out, found("gate-closed", "%s the database requires support for migration %d and record format %d; waggle %s supports up to migration %d and format %d",
			b.Verdict, d.Floor, d.RecordFloor, b.Version, b.Knows, b.RecordKnows))
	}
	if len(f.Database.Differences) > 0 {
		texts := make([]string, 0, 3)
		for _, difference := range f.Database.Differences[:min(3, len(f.Database.Differences))] {
			texts = append(texts, difference.What)
		}
		out = append(out, found("tables-differ", "%s between the tables and the schema this build requires: %s",
			health.Counted(len(f.Database.Differences), "difference"), strings.Join(texts, "; ")))
	}
	if d.Hold != nil {
		out = append(out, found("schema-held", "the schema is held at migration %d after a rollback", *d.Hold))
	}
	if len(b.PendingFinalize) > 0 && b.Verdict == schema.Admitted {
		steps := "migration "
		if len(b.PendingFinalize) > 1 {
			steps = "migrations "
		}
		steps += strings.Trim(strings.ReplaceAll(fmt.Sprint(b.PendingFinalize), " ", ", "), "[]")
		finding := found("upgrade-not-finalized", "%s can be applied now: no older build is running", steps)
		if slices.ContainsFunc(f.Database.Schema.Brokers, func(m schema.Member) bool { return m.Blocks }) {
			finding = found("upgrade-not-finalized", "%s must wait until older builds are no longer needed", steps)
		}
		if waiting := compat.WaitingFor(b.PendingFinalize); len(waiting) > 0 {
			finding.Text += "; these wait for `waggle migrate finalize`: " + strings.Join(compat.Titles(waiting), "; ")
		}
		out = append(out, finding)
	}
	return out
}
