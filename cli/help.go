package cli

import (
	"slices"

	"github.com/alecthomas/kong"
)

// helpCmd prints the same text as --help.
type helpCmd struct {
	Command []string `arg:"" optional:"" help:"Command to describe, such as: queue list."`
}

// Run implements the command.
func (c *helpCmd) Run(parsed *kong.Context) error {
	node := parsed.Model.Node
	for _, name := range c.Command {
		i := slices.IndexFunc(node.Children, func(child *kong.Node) bool { return child.Name == name })
		if i < 0 {
			return usageError("unknown command %q; run `%s --help` for usage", name, node.FullPath())
		}
		node = node.Children[i]
	}
	// With --help, kong does not descend into a default subcommand.
	target, err := kong.Trace(parsed.Kong, append(c.Command, "--help"))
	if err != nil {
		return err
	}
	return target.PrintUsage(false)
}
