package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"waggle/cli/bench"
)

// BenchGrowth measures how throughput changes with size.
type BenchGrowth struct {
	BenchWorkload
	Axes []string `sep:"," help:"Measure only these axes."`
	Most int64    `name:"max" default:"100000" help:"Maximum size on each axis. 0 measures the full range, which takes hours and gigabytes."`
	Only []int64  `name:"sizes" sep:"," help:"Measure only these sizes."`
}

// Help says what grows.
func (c *BenchGrowth) Help() string {
	return fmt.Sprintf(`Varies one axis of the live100 scenario at a time: %v. The brokers axis starts its own clusters.
--rounds and --side apply to each size.`, bench.GrowthAxes())
}

// Run implements the command.
func (c *BenchGrowth) Run(ctx context.Context, s *Session) error {
	if _, err := c.rows("push"); err != nil {
		return err
	}
	axes, err := chosen("axes", c.Axes, bench.GrowthAxes())
	if err != nil {
		return err
	}
	return c.measure(ctx, s, func(cluster bench.Cluster, config bench.Config) (benchReport, error) {
		start := func(brokers int) (*bench.OwnCluster, error) { return c.start(ctx, config.Program, brokers) }
		return bench.Growth(ctx, cluster, config, axes, bench.Sizes{Most: c.Most, Only: c.Only}, start)
	})
}

// BenchHostile measures what bad things do to a steady load.
type BenchHostile struct {
	BenchWorkload
	Cases []string      `sep:"," help:"Inject only these faults."`
	Hold  time.Duration `default:"20s" help:"Duration of each fault. The load also runs this long, up to 30s, before and after it."`
}

// Help says what happens.
func (c *BenchHostile) Help() string {
	return fmt.Sprintf(`Injects faults under an open-loop load at half the maximum throughput: %v. With --brokers or --cluster, the
crash and broker cases kill processes of that cluster.`, bench.HostileCases())
}

// Run implements the command.
func (c *BenchHostile) Run(ctx context.Context, s *Session) error {
	if _, err := c.rows("push"); err != nil {
		return err
	}
	cases, err := chosen("cases", c.Cases, bench.HostileCases())
	if err != nil {
		return err
	}
	if c.Hold < time.Second {
		return usageError("--hold %v: must be at least 1s", c.Hold)
	}
	return c.measure(ctx, s, func(cluster bench.Cluster, config bench.Config) (benchReport, error) {
		return bench.Hostile(ctx, cluster, config, cases, c.Hold)
	})
}

// chosen are the names that were asked for, or all.
func chosen(flag string, asked, all []string) ([]string, error) {
	for _, name := range asked {
		if !slices.Contains(all, name) {
			return nil, usageError("--%s %s: must be one of %v", flag, name, all)
		}
	}
	if len(asked) == 0 {
		return all, nil
	}
	return asked, nil
}
