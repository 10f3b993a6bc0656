package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"waggle/cli/internal/declared"
	"waggle/client"
)

var errRemoves = errors.New("nothing was changed, because some changes can remove stored messages; confirm with --yes")

type applyCmd struct {
	Remote
	// File is a list so that a second -f is refused instead of replacing the first.
	File   []string `short:"f" env:"-" required:"" sep:"none" help:"YAML file, or - for standard input."`
	DryRun bool     `env:"-" help:"Check the file and print the changes, but make none."`
	Yes    bool     `env:"-" help:"Also make changes that can remove stored messages, and do not ask."`
}

// Help implements kong.HelpProvider.
func (c *applyCmd) Help() string {
	return `The file is like those of "waggle export"; see docs/operate/apply.md. All of it is checked before the first
change. What it does not name keeps its value, and no queue, group or schedule is deleted.`
}

// Run implements the command.
func (c *applyCmd) Run(ctx context.Context, s *Session) error {
	file, err := c.read(s.Stdin)
	if err != nil {
		return Fail(ExitUsage, err)
	}

	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	changes, err := file.Plan(ctx, cl)
	if file.Err() != nil {
		return Fail(ExitUsage, err)
	}
	if err != nil {
		return withSettingsExitCode(err)
	}
	for _, warning := range file.Warnings() {
		printf(s.Stderr, "waggle: warning: %s\n", warning)
	}

	if c.Output.Output == "json" {
		err := c.apply(ctx, s, cl, changes, io.Discard)
		return errors.Join(err, c.print(s.Stdout, changes, nil))
	}
	if err := c.print(s.Stdout, nil, func(w io.Writer) { writeChanges(w, changes) }); err != nil {
		return err
	}
	return c.apply(ctx, s, cl, changes, s.Stdout)
}

func (c *applyCmd) read(stdin io.Reader) (*declared.File, error) {
	if len(c.File) != 1 {
		return nil, errors.New("give one --file, and run the command again for each other file")
	}

	name := c.File[0]
	content, err := readInput(name, stdin, declared.MaxFileBytes+1)
	if err != nil {
		return nil, err
	}
	if name == "-" {
		name = "stdin"
	}
	return declared.Parse(name, content), nil
}

// apply makes the changes if the flags allow it, and writes the outcome.
func (c *applyCmd) apply(
	ctx context.Context, s *Session, cl *client.Client, changes []declared.Change, w io.Writer,
) error {
	var losses []string
	for i := range changes {
		for _, removed := range changes[i].Removes {
			losses = append(losses, changes[i].Queue+": "+removed)
		}
	}

	removes := len(losses) > 0
	switch {
	case len(changes) == 0:
		printf(w, "no changes\n")
		return nil
	case c.DryRun && removes:
		printf(w, "dry run: nothing was changed; the lines with ! need --yes\n")
		return nil
	case c.DryRun:
		printf(w, "dry run: nothing was changed\n")
		return nil
	case removes && !c.Yes && !s.canAsk():
		return Fail(ExitRefused, errRemoves)
	}

	count := func(context.Context) ([]string, error) { return losses, nil }
	if err := (Confirmation{Yes: c.Yes}).confirm(ctx, s, "Apply the changes", count); err != nil {
		return err
	}

	err := declared.Apply(ctx, cl, changes)
	if err == nil {
		printf(w, "changes applied: %d\n", len(changes))
		return nil
	}

	done := slices.IndexFunc(changes, func(change declared.Change) bool { return !change.Applied })
	for i := range done {
		printf(w, "applied: %s\n", changes[i].Title())
	}
	printf(w, "stopped at: %s\n", changes[done].Title())
	return fmt.Errorf("stopped after %d of %d changes: %w; run the command again for the rest", done, len(changes), err)
}

func writeChanges(w io.Writer, changes []declared.Change) {
	for i := range changes {
		printf(w, "%s\n", changes[i].Title())
		for _, line := range changes[i].Details() {
			printf(w, "  %s\n", line)
		}
	}
}
