package cli

import (
	"fmt"
	"io"
	"runtime"
)

// VersionCmd prints the version.
type VersionCmd struct {
	Output
}

// Run implements the command.
func (c *VersionCmd) Run(s *Session) error {
	answer := struct {
		Version string `json:"version"`
		Go      string `json:"go"`
	}{s.Version, runtime.Version()}
	return c.print(s.Stdout, answer, func(w io.Writer) { fmt.Fprintln(w, "waggle "+s.Version) })
}

const versionFlag = "--version"

// expandVersionFlag turns a leading --version into the version command. A kong flag would be inherited by every command, and
// the mistyped `waggle migrate up --version` would exit with 0 without migrating.
func expandVersionFlag(args []string) []string {
	if len(args) == 0 || args[0] != versionFlag {
		return args
	}
	return append([]string{"version"}, args[1:]...)
}
