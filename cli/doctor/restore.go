package doctor

import (
	"context"
	"strings"

	leftovers "waggle/internal/storage/leftover/store"
	"waggle/internal/storage/pgconnect"
	"waggle/pg"
	"waggle/pg/schema"
)

// versionFacts are the rows that do not fit the database's schema version.
type versionFacts struct {
	// incomplete says why the schema is only partly there, or is empty.
	incomplete string
	// newer and undropped are tables that a restore has not replaced, and olderFlows are rows of one.
	newer, undropped, olderFlows []string
}

func (v *versionFacts) read(ctx context.Context, url string, at schema.DatabaseStatus) error {
	conn, err := pg.Connect(ctx, url, "waggle doctor")
	if err != nil {
		return err
	}
	defer pgconnect.Close(conn)

	for step := at.Current + 1; step <= schema.BuildKnows; step++ {
		tables, err := leftovers.FindNewer(ctx, conn, step)
		if err != nil {
			return err
		}
		v.newer = append(v.newer, tables...)
	}

	v.undropped, err = leftovers.FindUndropped(ctx, conn)
	if err != nil || at.Current < schema.BuildNeeds {
		return err
	}

	v.olderFlows, err = leftovers.FindOlderFlows(ctx, conn)
	return err
}

// restores finds what a restore with errors has left.
func restores(f *Facts) []Finding {
	if f.Database == nil {
		return nil
	}

	var findings []Finding
	facts := &f.Database.versions
	if facts.incomplete != "" {
		findings = append(findings, found("restore-incomplete", "%s", facts.incomplete))
	}
	if len(facts.newer) > 0 {
		const format = "these tables belong to migrations that are not applied: %s"
		findings = append(findings, found("restore-leftovers", format, strings.Join(facts.newer, ", ")))
	}
	if len(facts.undropped) > 0 {
		const format = "a restore has failed to replace these tables: %s"
		findings = append(findings, found("restore-mixed", format, strings.Join(facts.undropped, ", ")))
	}
	if len(facts.olderFlows) > 0 {
		const format = "these flows are older than the migration that adds flows: %s"
		findings = append(findings, found("flow-outlived-log", format, strings.Join(facts.olderFlows, ", ")))
	}
	return findings
}
