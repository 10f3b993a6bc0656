package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"waggle/cli/internal/queuecopy"
	"waggle/client"
	"waggle/internal/lib/retry"
)

type copyCmd struct {
	Output
	From           []string `env:"-" required:"" sep:"," help:"Broker URLs of the source."`
	To             []string `env:"-" required:"" sep:"," help:"Broker URLs of the target."`
	Queue          []string `env:"-" required:"" xor:"queues" sep:"none" help:"Queue to copy. Can be repeated."`
	All            bool     `env:"-" required:"" xor:"queues" help:"Copy all queues of the tenant."`
	Follow         bool     `env:"-" help:"Keep copying new messages. Ctrl-C starts the final pass and the comparison."`
	FromToken      string   `secret:"" help:"Bearer token for the source."`
	ToToken        string   `secret:"" help:"Bearer token for the target."`
	FromTenant     string   `env:"-" help:"Tenant at the source."`
	ToTenant       string   `env:"-" help:"Tenant at the target. Defaults to --from-tenant."`
	SkipSpoolCheck bool     `env:"-" help:"Succeed even if the spools of some source brokers cannot be checked."`
	SkipStartCheck bool     `env:"-" help:"Check for work that cannot move only at the end of the copy."`

	LeaveDeadLetters bool `env:"-" help:"Copy although dead letters or dead timers stay at the source."`
	NoDiscovery      bool `help:"Use only the given URLs, and not the other brokers of their clusters."`

	source, target *client.Client
	queues         map[string]*queuecopy.Queue
	bar            *progress
}

const leftBehind = "not copied: dead letters, dead timers, schedules, key-value pairs, stream state, traces, " +
	"ended flows, job history and leases; creation times and producers are new"

// Run implements the command.
func (c *copyCmd) Run(ctx context.Context, s *Session) (err error) {
	from := client.Config{URLs: c.From, NoDiscovery: c.NoDiscovery, Token: c.FromToken, Tenant: c.FromTenant}
	if c.source, err = client.New(from); err != nil {
		return usageError("--from: %w", err)
	}
	defer c.source.Close()
	to := client.Config{URLs: c.To, NoDiscovery: c.NoDiscovery, Token: c.ToToken}
	to.Tenant = cmp.Or(c.ToTenant, c.FromTenant)
	if c.target, err = client.New(to); err != nil {
		return usageError("--to: %w", err)
	}
	defer c.target.Close()
	if err := errors.Join(checkTenancy(ctx, c.From, c.FromToken, c.FromTenant), checkTenancy(ctx, c.To, c.ToToken, cmp.Or(c.ToTenant, c.FromTenant))); err != nil {
		return err
	}
	c.bar = newProgress(s.Stderr, -1)
	defer c.bar.finish()
	if err := c.selectQueues(ctx); err != nil {
		return err
	}
	if c.Follow {
		if err := c.follow(ctx); ctx.Err() == nil {
			return err
		}
		c.bar.notice("finishing; press Ctrl-C again to stop at once")
		ctx = context.WithoutCancel(ctx)
	}
	if err := c.lastPass(ctx); err != nil {
		return err
	}
	return c.finish(ctx, s)
}

// checkTenancy refuses a tenant that the brokers would ignore. Brokers with tenancy reject an invalid one.
func checkTenancy(ctx context.Context, urls []string, token, tenant string) error {
	probe, err := client.New(client.Config{URLs: urls, NoDiscovery: true, Token: token, Tenant: "invalid"})
	if err != nil || tenant == "" || tenant == defaultTenant.String() {
		return err
	}
	defer probe.Close()
	if _, err := probe.Queues(ctx); err == nil {
		return usageError("%s ignores the tenant header; enable --tenancy-header there, or name the default tenant %s", probe.URLs()[0], defaultTenant)
	}
	return nil
}

func (c *copyCmd) follow(ctx context.Context) error {
	err := c.pass(ctx)
	if err == nil {
		c.bar.notice("caught up and following; stop the source's producers and consumers, then press Ctrl-C")
	}
	for err == nil && retry.Sleep(ctx, 500*time.Millisecond) == nil {
		if err = c.pass(ctx); errors.Is(err, client.ErrUnavailable) {
			c.bar.notice(err.Error() + "; retrying")
			err = retry.Sleep(ctx, 5*time.Second)
		}
	}
	return err
}

// lastPass is a pass after which timers may still fire at the source.
func (c *copyCmd) lastPass(ctx context.Context) error {
	for _, name := range c.Queue {
		if err := c.queues[name].NoteTimers(ctx); err != nil {
			return fmt.Errorf("queue %q: %w", name, err)
		}
	}
	return c.pass(ctx)
}

func (c *copyCmd) pass(ctx context.Context) error {
	if err := c.selectQueues(ctx); err != nil {
		return err
	}

	for _, name := range c.Queue {
		if err := c.queues[name].Pass(ctx); err != nil {
			return fmt.Errorf("copy queue %q (a rerun resumes): %w", name, err)
		}
	}
	return nil
}

func (c *copyCmd) finish(ctx context.Context, s *Session) error {
	problems, reports := []error{c.checkSpools(ctx)}, []queuecopy.Report{}
	for _, name := range c.Queue {
		r, err := c.queues[name].Finish(ctx)
		if err != nil {
			problems = append(problems, fmt.Errorf("finish queue %q: %w", name, err))
			continue
		}
		if r.Behind > 0 {
			problems = append(problems, fmt.Errorf("queue %q has %d newer messages at the source; stop its producers and copy again", name, r.Behind))
		}
		if r.GroupsAhead > 0 {
			c.bar.notice(fmt.Sprintf("queue %q: %d group positions are further ahead at the target and were kept; use `waggle seek` to move them back", name, r.GroupsAhead))
		}
		reports = append(reports, r)
	}
	if errors.Join(problems...) == nil {
		problems = append(problems, c.handOver(ctx, reports))
	}

	c.bar.finish()
	err := c.print(s.Stdout, reports, func(w io.Writer) {
		rows := [][]string{{"QUEUE", "COPIED", "VERIFIED", "CHECKSUM", "GROUPS", "EXPIRED", "BEHIND"}}
		timers := 0
		for _, r := range reports {
			rows = append(rows, []string{
				r.Queue, number(r.Copied), number(r.Verified), r.Checksum[:16], number(int64(r.Groups)),
				number(r.Expired), number(r.Behind),
			})
			timers += r.Timers
		}
		table(w, rows)
		if timers > 0 {
			_, _ = fmt.Fprintln(w, "timers and delayed messages copied:", number(int64(timers)))
		}
		fmt.Fprintln(w, leftBehind)
	})
	return errors.Join(append(problems, err)...)
}

// checkSpools fails if a source broker holds acknowledged messages that the copy cannot see.
func (c *copyCmd) checkSpools(ctx context.Context) error {
	summary := func(admin *client.Admin, ctx context.Context) (client.SpoolStatus, error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		cluster, err := admin.Cluster(ctx)
		return *cmp.Or(cluster.Spool, &client.SpoolStatus{}), err
	}
	orphans, orphansErr := askOrphans(ctx, c.source)
	if len(orphans) > 0 && !c.SkipSpoolCheck {
		return fmt.Errorf("source broker %s: %s", orphans[0].Broker, orphans[0].Error)
	}
	spools, err := askSpools(ctx, c.source, summary)
	if !c.SkipSpoolCheck && (err != nil || orphansErr != nil || slices.ContainsFunc(spools, func(b brokerSpool) bool { return b.Error != "" })) {
		return errors.New("not all spools of the source could be checked; if `waggle spool status` shows them empty, copy again with --skip-spool-check")
	}
	for _, b := range spools {
		if b.Spool != nil && b.Spool.Bytes > 0 {
			return fmt.Errorf("source broker %s has spooled messages; run `waggle spool replay` there and copy again", b.Broker)
		}
	}
	return nil
}
