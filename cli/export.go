package cli

import (
	"context"
	"io"

	"waggle/cli/internal/declared"
)

type exportCmd struct {
	Connection
	Queues []string `arg:"" optional:"" name:"queue" help:"Queue names, or prefixes followed by *. Omit for all."`
}

// Run implements the command.
func (c *exportCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	text, err := declared.Export(ctx, cl, c.Queues)
	if err != nil {
		return withSettingsExitCode(err)
	}
	if len(text) > declared.MaxFileBytes {
		printf(s.Stderr, "waggle: warning: apply reads at most %d MiB; export fewer queues at a time\n",
			declared.MaxFileBytes>>20)
	}

	_, err = io.WriteString(s.Stdout, text)
	return named("write output", err)
}
