package cli

import (
	"errors"
	"io"

	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// refuseDown lists the groups that block a downgrade, as the commands that reset them. It prints no command for the
// other features, because some of those delete data.
func (m *Migrator) refuseDown(s *Session, inUse *compat.InUseError) error {
	const advice = "`waggle migrate plan`, with the older release in --to, prints the commands that resolve this"
	refusal := Fail(ExitRefused, errors.Join(inUse, errors.New(advice)))
	groups, hasGroups := errors.AsType[*schema.GroupSettingsError](inUse)
	if !hasGroups {
		return refusal
	}

	result := struct {
		Groups []schema.ConfiguredGroup `json:"groups"`
		Total  int                      `json:"total"`
	}{groups.Groups, groups.Total}

	err := m.print(s.Stdout, result, func(w io.Writer) {
		for _, finding := range inUse.Findings {
			if finding.Feature == compat.Named("group-settings") {
				writeCommands(w, finding)
			}
		}
	})
	if err != nil {
		return err
	}
	return refusal
}

func writeCommands(w io.Writer, finding compat.Finding) {
	for _, use := range finding.Uses {
		for _, command := range finding.Commands(use, compat.Target{}) {
			printf(w, "%s\n", shellLine(command))
		}
	}
	if finding.More > 0 {
		printf(w, "# and %d more\n", finding.More)
	}
}
