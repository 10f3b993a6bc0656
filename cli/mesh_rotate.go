package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// rotationPoll is how often the progress of a rotation is asked for.
const rotationPoll = 200 * time.Millisecond

// MeshRotateKeyCmd replaces the mesh key.
type MeshRotateKeyCmd struct {
	Connection
	Output
	NoWait  bool          `env:"-" help:"Return immediately; the rotation continues in the background."`
	Timeout time.Duration `env:"-" default:"5m" help:"How long to wait for the rotation to finish."`
}

// Run implements the command. A rotation that is under way already is joined.
func (c *MeshRotateKeyCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	started, err := cl.Admin().RotateMeshKey(ctx)
	if isStatus(err, http.StatusConflict) {
		return Fail(ExitRefused, err)
	}
	if err != nil {
		return fmt.Errorf("rotate mesh key: %w", err)
	}
	progress := s.Stdout
	if c.Output.Output == "json" {
		progress = io.Discard
	}
	if started {
		fmt.Fprintln(progress, "rotation started")
	} else {
		fmt.Fprintln(progress, "a rotation is already in progress")
	}
	if c.NoWait {
		keys, err := cl.Admin().MeshKeys(ctx)
		if err != nil {
			return fmt.Errorf("show mesh keys: %w", err)
		}
		return c.print(s.Stdout, keys, func(w io.Writer) { fmt.Fprintln(w, "run `waggle mesh keys` to check progress") })
	}
	keys, err := c.follow(ctx, cl, &rotationReport{out: progress, steps: rotationSteps})
	if err != nil {
		return err
	}
	return c.print(s.Stdout, keys, func(w io.Writer) {
		fmt.Fprintf(w, "done: every broker uses ring %d", keys.Ring)
		if len(keys.Keys) > 0 {
			printf(w, ", key %s", keys.Keys[0].Fingerprint)
		}
		fmt.Fprintln(w)
	})
}

// rotationSteps are the steps in their order.
var rotationSteps = []string{"install", "use", "remove"}

// rotationReport writes what is new about a rotation.
type rotationReport struct {
	out io.Writer
	// steps are those of which nothing was written yet.
	steps   []string
	waiting string
}

// tell writes the steps up to the present one, those that were over before anybody looked included, and who is waited for.
func (r *rotationReport) tell(now *client.MeshRotation) {
	over := len(r.steps)
	if now != nil {
		over = slices.Index(r.steps, now.Step) + 1
	}
	for _, step := range r.steps[:over] {
		printf(r.out, "%s\n", stepText(step))
	}
	r.steps = r.steps[over:]
	if waiting := waitingText(now); waiting != r.waiting {
		fmt.Fprint(r.out, waiting)
		r.waiting = waiting
	}
}

func waitingText(r *client.MeshRotation) string {
	var text strings.Builder
	if r != nil {
		for _, b := range r.WaitingFor {
			printf(&text, "  waiting for %s: %s\n", b.Name, b.Reason)
		}
	}
	return text.String()
}

// follow tells of the rotation until there is none any more.
func (c *MeshRotateKeyCmd) follow(ctx context.Context, cl *client.Client, report *rotationReport) (client.MeshKeys, error) {
	began := time.Now()
	for {
		keys, err := cl.Admin().MeshKeys(ctx)
		if err != nil {
			return keys, fmt.Errorf("check progress (the rotation continues in the background): %w", err)
		}
		report.tell(keys.Rotation)
		if keys.Rotation == nil {
			return keys, nil
		}
		if time.Since(began) > c.Timeout {
			state := stepText(keys.Rotation.Step)
			for line := range strings.Lines(waitingText(keys.Rotation)) {
				state += "; " + strings.TrimSpace(line)
			}
			return keys, Fail(ExitRefused, fmt.Errorf("the rotation did not finish within %v and continues in the background: %s", c.Timeout, state))
		}
		if err := retry.Sleep(ctx, rotationPoll); err != nil {
			return keys, err
		}
	}
}

// stepText says what a step of a rotation does.
func stepText(step string) string {
	switch step {
	case "requested":
		return "waiting for the leader to start"
	case "install":
		return "step 1 of 3, install: every broker adds the new key to its keyring"
	case "use":
		return "step 2 of 3, use: every broker encrypts with the new key"
	case "remove":
		return "step 3 of 3, remove: every broker removes the old key"
	}
	return step
}
