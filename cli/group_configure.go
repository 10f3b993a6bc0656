package cli

import (
	"fmt"
	"strings"
)

// configureCommand returns a `group configure` command line with the given flags.
func configureCommand(group, queue, flags string) string {
	if strings.HasPrefix(group, "-") || strings.HasPrefix(queue, "-") {
		return fmt.Sprintf("waggle group configure --queue=%s %s -- %s", shellWord(queue), flags, shellWord(group))
	}
	return fmt.Sprintf("waggle group configure %s --queue %s %s", shellWord(group), shellWord(queue), flags)
}
