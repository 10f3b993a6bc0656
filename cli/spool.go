package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/lib/retry"
)

type spoolCmd struct {
	Status      spoolStatusCmd      `cmd:"" help:"Show the spool of every broker."`
	Replay      spoolReplayCmd      `cmd:"" help:"Retry kept spool files and wait until replay has finished."`
	Maintenance spoolMaintenanceCmd `cmd:"" help:"Spool all pushes and pause replay, or resume."`
	Forget      spoolForgetCmd      `cmd:"" help:"Stop reporting the spool of a stopped broker whose disk is gone."`
}

// brokerSpool has neither Spool nor Error for a broker without a spool.
type brokerSpool struct {
	Broker string                `json:"broker"`
	Spool  *client.SpoolStatus   `json:"spool"`
	Error  string                `json:"error,omitempty"`
	Orphan *client.OrphanedSpool `json:"orphan,omitempty"`
}

type spoolRequest func(*client.Admin, context.Context) (client.SpoolStatus, error)

type spoolStatusCmd struct {
	Connection
	Output
}

// Run implements the command.
func (c *spoolStatusCmd) Run(ctx context.Context, s *Session) error {
	return c.report(ctx, s, (*client.Admin).Spool)
}

// report sends the request to every broker and prints the results. It fails if any of them needs attention.
func (c *spoolStatusCmd) report(ctx context.Context, s *Session, request spoolRequest) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	spools, err := askSpools(ctx, cl, request)
	if err != nil {
		return err
	}
	orphans, orphansErr := askOrphans(ctx, cl)
	spools = append(spools, orphans...)
	if err := c.print(s.Stdout, spools, func(w io.Writer) { writeSpools(w, spools) }); err != nil {
		return err
	}
	errs := []error{orphansErr}
	for _, b := range spools {
		if b.Error != "" {
			errs = append(errs, fmt.Errorf("%s: %s", b.Broker, b.Error))
		} else if b.Spool != nil && b.Spool.KeptFiles > 0 {
			errs = append(errs, fmt.Errorf("%s has kept files: fix the cause, then run `waggle spool replay`", b.Broker))
		}
	}
	return errors.Join(errs...)
}

func askSpools(ctx context.Context, cl *client.Client, request spoolRequest) ([]brokerSpool, error) {
	cluster, err := cl.Admin().Cluster(ctx)
	if err != nil {
		return nil, fmt.Errorf("list brokers: %w", err)
	}
	members := slices.DeleteFunc(cluster.Members, func(m client.Member) bool { return m.State == "left" || m.HTTP == "" })
	slices.SortFunc(members, func(a, b client.Member) int { return strings.Compare(a.Name, b.Name) })
	spools := make([]brokerSpool, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() { spools[i] = askSpool(ctx, cl, m, len(members) == 1, request) })
	}
	asking.Wait()
	return spools, nil
}

// askOrphans returns the spools of stopped brokers. Unlike the other spool requests, it needs the database.
func askOrphans(ctx context.Context, cl *client.Client) (spools []brokerSpool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	orphans, err := cl.Admin().OrphanedSpools(ctx)
	if err != nil && !isStatus(err, http.StatusNotFound) {
		return nil, fmt.Errorf("list the spools of stopped brokers: %w", err)
	}
	for _, o := range orphans {
		spools = append(spools, brokerSpool{Broker: o.Broker, Orphan: &o, Error: fmt.Sprintf(
			"stopped, and may have left messages in %q; start a broker on that volume, or run `waggle spool forget %s` if it is gone", o.Path, o.ID,
		)})
	}
	return spools, nil
}

// askSpool uses the broker's own address, unless it is the only broker and so the one behind the given URL.
func askSpool(ctx context.Context, cl *client.Client, m client.Member, alone bool, request spoolRequest) brokerSpool {
	if !alone {
		var err error
		if cl, err = cl.Admin().Member(m, 30*time.Second); err != nil {
			return brokerSpool{Broker: m.Name, Error: err.Error()}
		}
		defer cl.Close()
	}
	status, err := request(cl.Admin(), ctx)
	switch {
	case isStatus(err, http.StatusNotFound, http.StatusNotImplemented):
		return brokerSpool{Broker: m.Name}
	case errors.As(err, new(*client.UnreachableError)):
		return brokerSpool{Broker: m.Name, Error: err.Error() + "; run the command on the brokers' network"}
	case err != nil:
		return brokerSpool{Broker: m.Name, Error: err.Error()}
	}
	return brokerSpool{Broker: m.Name, Spool: &status}
}

func writeSpools(w io.Writer, spools []brokerSpool) {
	rows := [][]string{{"BROKER", "STATE", "PENDING", "FAILED", "BYTES", "LIMIT"}}
	kept := [][]string{{"BROKER", "KEPT FILE", "FAILED", "REASON"}}
	for _, b := range spools {
		s := b.Spool
		if s == nil {
			rows = append(rows, []string{b.Broker, b.state(), "-", "-", "-", "-"})
			continue
		}
		rows = append(rows, []string{b.Broker, b.state(), number(s.PendingMessages), number(s.FailedMessages), number(s.Bytes), number(s.LimitBytes)})
		for _, f := range s.Kept {
			kept = append(kept, []string{b.Broker, f.Path, number(f.FailedMessages), f.Reason})
		}
	}
	if table(w, rows); len(kept) > 1 {
		fmt.Fprintln(w)
		table(w, kept)
	}
}

func (b brokerSpool) state() string {
	switch {
	case b.Orphan != nil:
		return "orphaned"
	case b.Error != "":
		return "unknown"
	case b.Spool == nil:
		return "no spool"
	case !b.Spool.Healthy:
		return "cannot write"
	case b.Spool.Maintenance:
		return "maintenance"
	case b.Spool.PendingMessages > 0:
		return "pending"
	case b.Spool.KeptFiles > 0:
		return "kept files"
	}
	return "ok"
}

type spoolReplayCmd struct {
	Connection
	Output
	ClusterID string        `env:"-" help:"Also replay files that were written for this other installation."`
	Wait      time.Duration `env:"-" default:"5m" help:"How long to wait for replay."`
}

// Run implements the command.
func (c *spoolReplayCmd) Run(ctx context.Context, s *Session) error {
	if c.ClusterID != "" && uuid.Validate(c.ClusterID) != nil {
		return usageError("--cluster-id must be a UUID, as shown by `waggle spool status`")
	}
	return (&spoolStatusCmd{c.Connection, c.Output}).report(ctx, s, c.replay)
}

func (c *spoolReplayCmd) replay(admin *client.Admin, ctx context.Context) (client.SpoolStatus, error) {
	deadline := time.Now().Add(c.Wait)
	status, err := admin.ReplaySpool(ctx, c.ClusterID)
	for err == nil && status.Bytes > status.KeptBytes {
		if status.Maintenance {
			return status, errors.New("replay is paused: run `waggle spool maintenance off`")
		}
		if time.Now().After(deadline) {
			return status, fmt.Errorf("%d messages are still pending after %v; replay continues in the background", status.PendingMessages, c.Wait)
		}
		if err = retry.Sleep(ctx, 200*time.Millisecond); err == nil {
			status, err = admin.Spool(ctx)
		}
	}
	return status, err
}

type spoolMaintenanceCmd struct {
	Connection
	State string `arg:"" enum:"on,off" help:"on or off."`
}

// Run implements the command.
func (c *spoolMaintenanceCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := cl.Admin().SetPushMaintenance(ctx, c.State == "on"); err != nil {
		return fmt.Errorf("switch push maintenance: %w", err)
	}
	printf(s.Stdout, "push maintenance is %s\n", c.State)
	return nil
}

type spoolForgetCmd struct {
	Connection
	ID string `arg:"" help:"The ID shown by 'waggle spool status'."`
}

// Run implements the command.
func (c *spoolForgetCmd) Run(ctx context.Context, s *Session) error {
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := cl.Admin().ForgetSpool(ctx, c.ID); err != nil {
		return fmt.Errorf("forget spool: %w", err)
	}
	printf(s.Stdout, "forgot spool %s\n", c.ID)
	return nil
}
