package cli

import (
	"io"

	"waggle/pg/schema"
)

// printConfiguredGroups lists the groups that block a downgrade, as the commands that reset them.
func (m *Migrator) printConfiguredGroups(s *Session, refusal *schema.GroupSettingsError) error {
	result := struct {
		Groups []schema.ConfiguredGroup `json:"groups"`
		Total  int                      `json:"total"`
	}{refusal.Groups, refusal.Total}

	err := m.print(s.Stdout, result, func(w io.Writer) {
		for _, group := range refusal.Groups {
			printf(w, "%s\n", resetCommand(group))
		}
		if more := refusal.Total - len(refusal.Groups); more > 0 {
			printf(w, "# and %d more\n", more)
		}
	})
	if err != nil {
		return err
	}
	return Fail(ExitRefused, refusal)
}

// resetCommand returns the command that restores a group's default settings.
func resetCommand(group schema.ConfiguredGroup) string {
	var flags []string
	if group.Tenant != defaultTenant {
		flags = append(flags, "--tenant "+group.Tenant.String())
	}
	if group.LeasesMessages {
		flags = append(flags, "--delivery partition --max-in-flight 0")
	}
	if group.RateLimited {
		flags = append(flags, "--rate 0")
	}
	if group.Filtered {
		flags = append(flags, "--topics '' --filter ''")
	}
	if group.Paused {
		flags = append(flags, "--no-paused")
	}
	return configureCommand(group.Group, group.Queue, flags...)
}
