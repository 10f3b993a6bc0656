package cli

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"waggle/cli/internal/show"
	"waggle/client"
)

// MeshCmd groups the commands about the gossip between brokers.
type MeshCmd struct {
	Members   MeshMembersCmd   `cmd:"" help:"List the mesh members as seen by one broker."`
	Keys      MeshKeysCmd      `cmd:"" help:"Show mesh key fingerprints and which brokers have confirmed them."`
	Ping      MeshPingCmd      `cmd:"" help:"Measure the mesh round-trip time to peer brokers."`
	RotateKey MeshRotateKeyCmd `cmd:"" help:"Rotate the mesh key on all brokers without a restart."`
}

// MeshMembersCmd lists members.
type MeshMembersCmd struct {
	Connection
	Output
}

// Run implements the command.
func (c *MeshMembersCmd) Run(ctx context.Context, s *Session) error {
	type result struct {
		Self    string              `json:"self"`
		Members []client.MeshMember `json:"members"`
	}
	send := func(cl *client.Client) (result, error) {
		self, members, err := cl.Admin().MeshMembers(ctx)
		return result{self, members}, named("list mesh members", err)
	}
	return request(c, s, send, func(w io.Writer, got result) {
		printf(w, "members as seen by %s\n", show.OrDash(got.Self))
		rows := [][]string{{"NAME", "ADDRESS", "STATE", "VERSION", "FRAMES", "KEYS", "CONFIRMED", "HINT"}}
		for _, m := range got.Members {
			rows = append(rows, []string{
				m.Name, show.OrDash(m.Address), m.State, show.OrDash(m.Version),
				fmt.Sprintf("%d-%d", m.Frames.Min, m.Frames.Max),
				keyText(m.Keys), confirmation(m.Keys), show.OrDash(m.Hint),
			})
		}
		table(w, rows)
	})
}

func keyText(h client.MeshHolder) string {
	if h.Fingerprint == "" {
		return h.Source
	}
	return h.Source + ":" + h.Fingerprint
}

func confirmation(h client.MeshHolder) string {
	switch {
	case h.Confirmed:
		return fmt.Sprintf("ring %d", h.Ring)
	case h.Ring > 0:
		return fmt.Sprintf("no, ring %d", h.Ring)
	}
	return "no"
}

// MeshKeysCmd shows keys.
type MeshKeysCmd struct {
	Connection
	Output
}

// Run implements the command.
func (c *MeshKeysCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (client.MeshKeys, error) {
		keys, err := cl.Admin().MeshKeys(ctx)
		return keys, named("show mesh keys", err)
	}
	return request(c, s, send, func(w io.Writer, keys client.MeshKeys) {
		fmt.Fprintf(w, "ring %d in the database\n", keys.Ring)
		rows := [][]string{{"FINGERPRINT", "USE"}}
		for _, key := range keys.Keys {
			use := "decrypts"
			if key.Primary {
				use = "encrypts and decrypts"
			}
			rows = append(rows, []string{key.Fingerprint, use})
		}
		table(w, rows)
		fmt.Fprintln(w)
		rows = [][]string{{"BROKER", "KEYS", "CONFIRMED"}}
		for _, b := range keys.Brokers {
			rows = append(rows, []string{b.Name, keyText(b.MeshHolder), confirmation(b.MeshHolder)})
		}
		table(w, rows)
		fmt.Fprintln(w)
		switch r := keys.Rotation; {
		case r != nil:
			printf(w, "rotation: %s, requested by %s at %s\n",
				stepText(r.Step), r.RequestedBy, show.Time(r.RequestedAt))
			for _, b := range r.WaitingFor {
				printf(w, "waiting for %s: %s\n", b.Name, b.Reason)
			}
		case keys.LastRotated != nil:
			printf(w, "no rotation in progress; the last one finished at %s\n", show.Time(*keys.LastRotated))
		default:
			fmt.Fprintln(w, "no rotation in progress; the key has never been rotated")
		}
	})
}

// MeshPingCmd measures round trips.
type MeshPingCmd struct {
	Connection
	Output
	Name string `arg:"" optional:"" help:"Ping only the broker with this name."`
}

// Run implements the command; a peer that does not answer is a failure.
func (c *MeshPingCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	from, peers, err := cl.Admin().PingMesh(ctx, c.Name)
	if err != nil {
		return fmt.Errorf("ping over the mesh: %w", err)
	}
	shown := struct {
		From  string            `json:"from"`
		Peers []client.MeshPing `json:"peers"`
	}{from, peers}
	silent := false
	rows := [][]string{{"FROM", "TO", "ADDRESS", "STATE", "MS", "ERROR"}}
	for _, p := range peers {
		took := "-"
		if p.Milliseconds != nil {
			took = strconv.FormatFloat(*p.Milliseconds, 'f', 2, 64)
		}
		silent = silent || p.Milliseconds == nil
		rows = append(rows, []string{show.OrDash(from), p.Name, p.Address, p.State, took, show.OrDash(p.Error)})
	}
	if err := c.print(s.Stdout, shown, func(w io.Writer) { table(w, rows) }); err != nil {
		return err
	}
	if silent {
		return Fail(ExitFailed, nil)
	}
	return nil
}
