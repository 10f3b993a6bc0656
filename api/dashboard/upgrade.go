package dashboard

import (
	"strings"

	"waggle/feature/upgrade"
	"waggle/pg/schema"
)

// upgrade shows where the cluster stands on its way to the responding broker's build, and what comes next.
func (v *visit) upgrade() {
	status, err := get[schema.Status](v, "cluster/schema", "brief", "true")
	if !v.ok(err) {
		return
	}
	plan := upgrade.Make(&upgrade.Facts{Status: &status}, upgrade.ThisBuild(status.Build.Version))

	s := v.section("Upgrade", "State", "Details")
	s.add(upgradeBadge(plan), text(plan.State))
	for _, m := range status.Brokers {
		if m.Version != status.Build.Version {
			s.add(badge(m.Name, "warn"), text("Runs "+m.Version))
		}
	}
	if next := nextStep(plan); next != "" {
		s.add(text("Next step"), prose(next))
	}
}

func upgradeBadge(plan upgrade.Plan) cell {
	switch {
	case len(plan.Obstacles) > 0:
		return badge("held", "warn")
	case len(plan.Steps) == 0:
		return badge("up to date", "good")
	case plan.Steps[0].Name == "replace":
		return badge("mixed versions", "warn")
	}
	return badge("not finalized", "warn")
}

// nextStep returns a sentence, or an empty string. Only the command can check the features, spools and privileges.
func nextStep(plan upgrade.Plan) string {
	quoted := func(words []string) string { return "`" + strings.Join(words, " ") + "`" }
	switch {
	case len(plan.Obstacles) > 0:
		obstacle := plan.Obstacles[0]
		if len(obstacle.Items) > 0 {
			return obstacle.Text + ". " + obstacle.Remedy + " with " + quoted(obstacle.Items[0].Commands[0]) + "."
		}
		return obstacle.Text + ". " + obstacle.Remedy + "."
	case len(plan.Steps) == 0:
		return ""
	case plan.Rollback:
		return "Other brokers run a later release than this one. Run `waggle migrate plan` with that release."
	case plan.Steps[0].Command != nil:
		return plan.Steps[0].Text + ". Run " + quoted(plan.Steps[0].Command) + "."
	}
	return plan.Steps[0].Text + ". `waggle migrate plan` lists all steps, and checks what is in their way."
}
