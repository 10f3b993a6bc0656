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

	source, target *client.Client
	queues         map[string]*queuecopy.Queue
	bar            *progress
}

const leftBehind = "not copied: dead letters, timers, schedules, key-value pairs, stream state, traces, " +
	"flows, unique values, leases, retry counts and delays; message IDs, creation times and producers are new"

// Run implements the command.
func (c *copyCmd) Run(ctx context.Context, s *Session) (err error) {
	if c.source, err = client.New(client.Config{URLs: c.From, Token: c.FromToken, Tenant: c.FromTenant}); err != nil {
		return usageError("--from: %w", err)
	}
	defer c.source.Close()
	if c.target, err = client.New(client.Config{URLs: c.To, Token: c.ToToken, Tenant: cmp.Or(c.ToTenant, c.FromTenant)}); err != nil {
		return usageError("--to: %w", err)
	}
	defer c.target.Close()
	if err := errors.Join(checkTenancy(ctx, c.From, c.FromToken, c.FromTenant), checkTenancy(ctx, c.To, c.ToToken, cmp.Or(c.ToTenant, c.FromTenant))); err != nil {
		return err
	}
	c.bar, c.queues = newProgress(s.Stderr, -1), map[string]*queuecopy.Queue{}
	defer c.bar.finish()
	if c.Follow {
		if err := c.follow(ctx); ctx.Err() == nil {
			return err
		}
		c.bar.notice("finishing; press Ctrl-C again to stop at once")
		ctx = context.WithoutCancel(ctx)
	}
	if err := c.pass(ctx); err != nil {
		return err
	}
	return c.finish(ctx, s)
}

// checkTenancy refuses a tenant that the brokers would ignore. Brokers with tenancy reject an invalid one.
func checkTenancy(ctx context.Context, urls []string, token, tenant string) error {
	probe, err := client.New(client.Config{URLs: urls, Token: token, Tenant: "invalid"})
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

func (c *copyCmd) pass(ctx context.Context) error {
	if c.All {
		listed, err := c.source.Queues(ctx)
		if err != nil {
			return fmt.Errorf("list the source's queues: %w", err)
		}
		c.Queue = nil
		for _, q := range listed {
			c.Queue = append(c.Queue, q.Name)
		}
	}

	isNew := func(name string) bool { return c.queues[name] == nil }
	if slices.ContainsFunc(c.Queue, isNew) {
		if err := queuecopy.CheckGroupSupport(ctx, c.source, c.target, c.Queue); err != nil {
			return err
		}
	}

	for _, name := range c.Queue {
		if isNew(name) {
			c.queues[name] = &queuecopy.Queue{
				From: c.source, To: c.target, Name: name,
				Progress: func(done, total int64) { c.bar.show(name, done, total) },
				Warn:     c.bar.notice,
			}
		}
		if err := c.queues[name].Pass(ctx); err != nil {
			return fmt.Errorf("copy queue %q (a rerun resumes): %w", name, err)
		}
	}
	return nil
}

func (c *copyCmd) finish(ctx context.Context, s *Session) error {
	problems, reports := []error{c.checkSpools(ctx)}, []queuecopy.Report{}
	rows := [][]string{{"QUEUE", "COPIED", "VERIFIED", "CHECKSUM", "GROUPS", "EXPIRED", "BEHIND"}}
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
		rows = append(rows, []string{name, number(r.Copied), number(r.Verified), r.Checksum[:16], number(int64(r.Groups)), number(r.Expired), number(r.Behind)})
	}
	c.bar.finish()
	err := c.print(s.Stdout, reports, func(w io.Writer) {
		table(w, rows)
		fmt.Fprintln(w, leftBehind)
	})
	return errors.Join(append(problems, err)...)
}

// checkSpools fails if a source broker holds acknowledged messages that the copy cannot see.
func (c *copyCmd) checkSpools(ctx context.Context) error {
	summary := func(cl *client.Client, ctx context.Context) (client.SpoolStatus, error) {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		cluster, err := cl.Cluster(ctx)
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
