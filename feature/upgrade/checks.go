package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"waggle/internal/domain/health"
	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

func (p *planner) checkSchema() {
	build := p.Status.Build
	isNewer := func(m schema.Member) bool { return m.Knows > build.Knows }
	if p.at.Current > build.Knows || slices.ContainsFunc(p.Status.Brokers, isNewer) || build.Verdict == schema.Newer {
		notice := Notice{
			Name:   "schema",
			Text:   fmt.Sprintf("A later release has used this database, and %s lacks its features", build.Version),
			Remedy: fmt.Sprintf("Run `waggle migrate plan --to %s` with that release", p.To),
		}
		if build.Verdict == schema.Newer {
			p.block(notice)
		} else {
			p.warn(notice)
		}
	}

	if p.Drift > 0 {
		p.block(Notice{
			Name: "schema", Text: "The tables differ from their migrations, so a broker would not start",
			Remedy: "Run the SQL that the command prints, and plan again",
			Items:  itemOf(health.Counted(p.Drift, "difference"), p.migrate("check")),
		})
	}
	if hold := p.at.Hold; hold != nil && len(p.atStart) > 0 && !p.Rollback {
		p.block(Notice{
			Name: "hold", Text: "A rollback holds the schema, so the new brokers would apply no migration",
			Remedy: "Release the hold", Items: itemOf(fmt.Sprintf("version %d", *hold), p.upToTarget()),
		})
	}
}

func (p *planner) checkPrivileges() {
	if p.Unfit != nil {
		p.block(Notice{Name: "privileges", Text: "Brokers cannot start: " + p.Unfit.Reason, Remedy: p.Unfit.Remedy})
	}
	if p.Role == nil {
		return
	}

	if !p.Role.MayMigrate && len(p.atStart) > 0 {
		p.block(Notice{
			Name:   "privileges",
			Text:   fmt.Sprintf("The role %q may not apply the migrations that new brokers need", p.Role.Name),
			Remedy: fmt.Sprintf("Run the command as %q. With `--print`, it prints the SQL instead", p.Role.Owner),
			Items:  itemOf(listed(p.atStart), p.migrate("up", "--target-version", lastOf(p.atStart))),
		})
	}

	if len(p.Role.WithoutDefaults) == 0 || !createsUngrantedTable(slices.Concat(p.atStart, p.atFinalize)) {
		return
	}
	notice := Notice{
		Name: "privileges", Text: "The migrations add tables that these roles could not use",
		Remedy: fmt.Sprintf("As %q, run for each: `alter default privileges in schema %[2]s grant select, insert, "+
			"update, delete on tables to ROLE; alter default privileges in schema %[2]s grant usage on sequences "+
			"to ROLE;`", p.Role.Owner, p.Schema),
	}
	for _, role := range p.Role.WithoutDefaults {
		notice.Items = append(notice.Items, Item{Text: fmt.Sprintf("role %q", role)})
	}
	p.block(notice)
}

// createsUngrantedTable reports whether a migration adds a table without granting privileges on it.
func createsUngrantedTable(versions []int) bool {
	return slices.ContainsFunc(schema.Steps(), func(step schema.Step) bool {
		has := func(words string) bool {
			return slices.ContainsFunc(step.Statements, func(s schema.Statement) bool {
				return strings.Contains(s.Text, words)
			})
		}
		return step.Scope == schema.System && slices.Contains(versions, step.Version) &&
			has("create table") && !has("'grant ")
	})
}

// checkFeatures describes the features in use that the target lacks. The newest comes first, because its remedy can
// lead to the use of an older one.
func (p *planner) checkFeatures() {
	for _, finding := range slices.Backward(p.InUse) {
		switch {
		case finding.Effect == compat.LockedOut:
			p.block(p.noticeOf(finding, "would "+finding.Older))
		case p.Rollback:
			p.warn(p.noticeOf(finding, finding.Older))
		}
	}
	if !p.Rollback {
		return
	}

	unchecked := Notice{Name: "unchecked", Text: "The database does not show whether you use these"}
	for _, f := range compat.Select(p.target.lacks) {
		if !f.Traceable() {
			text := strings.TrimSuffix(fmt.Sprintf("%s: %s %s. %s", f.Title, p.To, f.Older, f.Stop), ". ")
			unchecked.Items = append(unchecked.Items, Item{Text: text})
		}
		if p.reverts(f) {
			for _, loss := range f.Loses {
				p.Loses = append(p.Loses, loss.Text)
			}
		}
	}
	if len(unchecked.Items) > 0 {
		p.warn(unchecked)
	}
}

// reverts reports whether `migrate down` reverts a feature's migration. One that was used earlier can still have data.
func (p *planner) reverts(f *compat.Feature) bool {
	return p.Downtime && f.Step > p.target.Knows && f.Step <= p.at.Current
}

// checkLosses describes the existing data whose loss the step `down` accepts.
func (p *planner) checkLosses() {
	for _, loss := range p.Lost {
		notice := Notice{
			Name: "loss", Text: "The rollback deletes data. " + loss.Text, More: loss.More,
			Remedy: fmt.Sprintf("The command below accepts that with `--accept-loss %s`", loss.Name),
		}
		for _, use := range loss.Uses {
			notice.Items = append(notice.Items, Item{Text: use.String()})
		}
		p.warn(notice)
	}
}

func (p *planner) noticeOf(finding compat.Finding, effect string) Notice {
	notice := Notice{
		Name: finding.Name, Text: fmt.Sprintf("In use: %s. Release %s %s", finding.Title, p.To, effect),
		Remedy: finding.Stop, More: finding.More,
	}

	for _, use := range finding.Uses {
		item := Item{Text: use.String()}
		for _, command := range finding.Commands(use) {
			item.Commands = append(item.Commands, p.inSchema(command))
		}
		notice.Items = append(notice.Items, item)
	}
	return notice
}

// checkSpools finds acknowledged messages that are not in the database. An older build may not be able to replay them.
func (p *planner) checkSpools() {
	full := Notice{
		Name: "spools", Text: "Spools may hold acknowledged messages that are not in the database",
		Remedy: "Let them be replayed. For an orphaned spool, start a broker on its volume; " +
			"use its command only if that volume is gone",
	}
	unknown := Notice{
		Name: "spools", Text: "Not all spools could be checked",
		Remedy: "Pass `--url` and an admin's `--token`, or run `waggle spool status` on the brokers' network",
	}

	for _, spool := range p.Spools {
		text := fmt.Sprintf("broker %q has %s and %s", spool.Broker,
			health.Counted(spool.Pending, "pending message"), health.Counted(spool.KeptFiles, "kept file"))
		commands := []compat.Command{{"waggle", "spool", "replay"}}
		if spool.Maintenance {
			text += ", and spools all pushes"
			commands = slices.Insert(commands, 0, compat.Command{"waggle", "spool", "maintenance", "off"})
		}

		if spool.Unknown != "" {
			unknown.Items = append(unknown.Items, Item{Text: spool.Unknown})
		} else if spool.Pending > 0 || spool.KeptFiles > 0 || spool.Maintenance {
			full.Items = append(full.Items, Item{Text: text, Commands: commands})
		}
	}
	for _, directory := range p.Directories {
		if directory.Orphaned {
			text := fmt.Sprintf("the spool %q of the stopped broker %q is orphaned", directory.Path, directory.Broker)
			full.Items = append(full.Items, itemOf(text, compat.Command{"waggle", "spool", "forget", directory.ID})...)
		}
	}

	switch {
	case len(full.Items) > 0 && p.Rollback:
		p.block(full)
	case len(full.Items) > 0:
		p.warn(full)
	}
	if len(unknown.Items) > 0 {
		p.warn(unknown)
	}
}
