package cli

import (
	"embed"
	"fmt"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/posener/complete"
	"github.com/willabides/kongplete"
)

// completionScripts get their candidates from `waggle __complete`, so an installed script stays valid after an upgrade.
//
//go:embed completions
var completionScripts embed.FS

// completionCmd prints a shell's completion script.
type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell: bash, zsh or fish."`
}

// Help implements kong.HelpProvider.
func (c *completionCmd) Help() string {
	return `To complete commands, flags and flag values, add the matching line to your shell's startup file:

    source <(waggle completion bash)   # ~/.bashrc
    source <(waggle completion zsh)    # ~/.zshrc, after compinit
    waggle completion fish | source    # ~/.config/fish/config.fish`
}

// Run implements the command.
func (c *completionCmd) Run(s *Session) error {
	script, err := completionScripts.ReadFile("completions/waggle." + c.Shell)
	if err != nil {
		return fmt.Errorf("read completion script: %w", err)
	}
	if _, err := s.Stdout.Write(script); err != nil {
		return fmt.Errorf("write completion script: %w", err)
	}
	return nil
}

// completeCmd prints the candidates for the last word of a command line, one per line. It contacts no broker.
type completeCmd struct {
	Line string `arg:"" help:"Command line up to the cursor, including the program name."`
}

// Run implements the command.
func (c *completeCmd) Run(parsed *kong.Context, s *Session) error {
	root, err := kongplete.Command(parsed.Kong)
	if err != nil {
		return fmt.Errorf("build completions: %w", err)
	}
	addNegatedFlags(root, parsed.Model.Node)
	root.Flags = complete.Flags{versionFlag: complete.PredictNothing}
	root.Sub["help"] = commandNames(root)

	args, prefix := completionArgs(c.Line)
	candidates := root.Predict(args)
	slices.Sort(candidates)
	for _, candidate := range slices.Compact(candidates) {
		if !strings.HasPrefix(candidate, args.Last) {
			continue
		}
		if _, err := fmt.Fprintln(s.Stdout, prefix+candidate); err != nil {
			return fmt.Errorf("write completions: %w", err)
		}
	}
	return nil
}

// completionArgs splits a command line into words. If the last word is --flag=value, prefix is "--flag=".
func completionArgs(line string) (args complete.Args, prefix string) {
	start := strings.LastIndexAny(line, " \t\n") + 1
	args.Last = line[start:]
	if words := strings.Fields(line[:start]); len(words) > 0 {
		args.Completed = words[1:]
	}
	if flag, value, found := strings.Cut(args.Last, "="); found && strings.HasPrefix(flag, "--") {
		args.Completed, args.Last, prefix = append(args.Completed, flag), value, flag+"="
	}
	if n := len(args.Completed); n > 0 {
		args.LastCompleted = args.Completed[n-1]
	}
	args.All = append(slices.Clone(args.Completed), args.Last)
	return args, prefix
}

// addNegatedFlags adds the --no-FLAG forms, which kongplete omits.
func addNegatedFlags(command complete.Command, node *kong.Node) {
	for _, flag := range node.Flags {
		if flag.Tag.Negatable != "" && !flag.Hidden {
			command.GlobalFlags["--no-"+flag.Name] = complete.PredictNothing
		}
	}
	for _, child := range node.Children {
		if sub, found := command.Sub[child.Name]; found {
			addNegatedFlags(sub, child)
		}
	}
}

// commandNames copies a command tree without its flags and arguments.
func commandNames(command complete.Command) complete.Command {
	names := complete.Command{Sub: complete.Commands{}}
	for name, sub := range command.Sub {
		names.Sub[name] = commandNames(sub)
	}
	return names
}
