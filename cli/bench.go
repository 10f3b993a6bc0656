package cli

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"waggle/cli/bench"
)

// BenchCmd groups the measurements.
type BenchCmd struct {
	Push        BenchWorkload `cmd:"" help:"Measure push throughput (push1, push1wide, push100)."`
	Drain       BenchWorkload `cmd:"" help:"Measure draining a backlog (drain100)."`
	Live        BenchWorkload `cmd:"" help:"Measure live traffic (live100, live1, live1ackpop, live1client, through1)."`
	Wake        BenchWorkload `cmd:"" help:"Measure long-poll wake-up latency (wake, wake50)."`
	Autopilot   BenchWorkload `cmd:"" help:"Measure pops sized by the broker (autopilot64, autopilot1, autopilot16)."`
	Transaction BenchWorkload `cmd:"" help:"Measure push-and-ack transactions (move100)."`
	Filter      BenchWorkload `cmd:"" help:"Measure group filters that match 1% (filterheader, filterpayload)."`
	Spool       BenchWorkload `cmd:"" help:"Measure spooling and replay (spool100, replay100). Puts the whole cluster into push maintenance."`
	Sparse      BenchWorkload `cmd:"" help:"Measure throughput with many idle partitions (sparse)."`
	Held        BenchWorkload `cmd:"" help:"Measure throughput while a database snapshot is held (held)."`
	Standing    BenchWorkload `cmd:"" help:"Measure idle database load and memory use (idle, memory)."`
	Pipeline    BenchWorkload `cmd:"" help:"Measure a multi-stage pipeline (pipeline)."`
	FanOut      BenchWorkload `cmd:"" help:"Measure delivery to many consumer groups (fan-out)."`
	Mixed       BenchWorkload `cmd:"" help:"Measure a mixed workload across several tenants (mixed)."`
	Growth      BenchGrowth   `cmd:"" help:"Measure how throughput scales with partitions, groups, connections, long polls, payload size, backlog and brokers."`
	Hostile     BenchHostile  `cmd:"" help:"Inject faults, such as a held snapshot, a crash or terminated connections, under steady load."`
	Budget      BenchWorkload `cmd:"" help:"Run every scenario that has a performance target."`
	NoStore     NoStoreCmd    `cmd:"" name:"no-store" hidden:"" help:"Serve the no-store baseline until standard input closes."`
}

// BenchWorkload measures some rows of the budget. Which ones follows from the command's name.
type BenchWorkload struct {
	Output
	Installation
	HTML        string        `type:"path" help:"Also write the report to this file as HTML."`
	Profile     bool          `help:"Profile the first broker and PostgreSQL during the last round of each measurement."`
	Brokers     []string      `sep:"," env:"-" help:"Broker URLs of a running cluster. Without this or --cluster, bench starts its own dev cluster."`
	DatabaseURL string        `help:"PostgreSQL URL of the --brokers cluster, used for the database baselines."`
	Token       string        `secret:"" help:"Bearer token with the admin role, for use with --brokers or --cluster."`
	Tenant      string        `help:"Tenant, for brokers that run with --tenancy-header."`
	Cluster     string        `type:"path" help:"Path to the cluster.json of a running dev cluster."`
	OwnBrokers  int           `default:"3" help:"Number of brokers when bench starts its own cluster."`
	Rows        []string      `sep:"," help:"Run only these scenarios."`
	Rounds      int           `default:"5" help:"Number of rounds; the median is reported."`
	Side        time.Duration `default:"5s" help:"Duration of each measurement (scenario or baseline) in a round."`
	WarmUp      time.Duration `default:"1s" help:"Warm-up time before each measurement."`
	Records     int64         `default:"1000000" help:"Number of messages in the backlog when a drain starts."`
	Idle        int           `name:"idle-partitions" default:"99000" help:"Number of idle partitions in the sparse scenario."`
	HeldFor     time.Duration `name:"held" default:"60s" help:"How long the held scenario holds its snapshot."`
	Partitions  int           `name:"standing" default:"100000" help:"Number of idle partitions in the idle and memory scenarios."`
	Pops        int           `name:"parked-pops" default:"10000" help:"Number of waiting long polls in the memory scenario."`
	IdleFor     time.Duration `name:"idle-for" default:"30s" help:"How long the idle scenario counts SQL statements."`
	Groups      int           `default:"10" help:"Number of consumer groups in the fan-out scenario."`
	Ack         string        `env:"-" enum:"each,last" default:"each" help:"Acknowledge each message of a batch, or only the last."`
}

// Help says what is compared with what.
func (c *BenchWorkload) Help() string {
	return `Each result is a ratio to a baseline measured on the same machine in the same run: the same requests without
storage, plain blob inserts into the same PostgreSQL, or a single-row update. With --output json, standard output contains
only the report; progress goes to standard error. The exit code is 0 if the run completes, even if it misses a target.

For a cluster that requires authentication, use --brokers https://a,https://b --token TOKEN. The token needs the admin role
because bench deletes its queues afterwards. The baselines do not verify tokens.`
}

// Run implements the commands.
func (c *BenchWorkload) Run(ctx context.Context, s *Session, command *kong.Context) error {
	rows, err := c.rows(command.Selected().Name)
	if err != nil {
		return err
	}
	return c.measure(ctx, s, func(cluster bench.Cluster, config bench.Config) (benchReport, error) {
		config.Rows = rows
		return bench.Run(ctx, cluster, config)
	})
}

// benchReport is what all kinds of measurements end with.
type benchReport interface {
	WriteText(w io.Writer)
	WriteHTML(w io.Writer) error
}

// measure runs a measurement on the chosen cluster. It prints the report, and writes its page if that was asked for.
func (c *BenchWorkload) measure(
	ctx context.Context, s *Session, run func(bench.Cluster, bench.Config) (benchReport, error),
) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the waggle executable: %w", err)
	}
	cluster, stop, err := c.cluster(ctx, s, program)
	if err != nil {
		return err
	}
	defer stop()

	report, err := run(cluster, c.config(s, program))
	if err != nil {
		return fmt.Errorf("bench: %w", err)
	}

	if c.HTML != "" {
		if err := writeFile(c.HTML, report.WriteHTML); err != nil {
			return err
		}
	}
	return c.print(s.Stdout, report, report.WriteText)
}

func (c *BenchWorkload) config(s *Session, program string) bench.Config {
	return bench.Config{
		Rounds: c.Rounds, Side: c.Side, WarmUp: c.WarmUp, Records: c.Records, Idle: c.Idle, AckLast: c.Ack == "last",
		Held: c.HeldFor, Standing: c.Partitions, Pops: c.Pops, IdleFor: c.IdleFor, Groups: c.Groups, Profile: c.Profile,
		Program: program, Version: s.Version, Progress: escapingWriter{s.Stderr},
	}
}

// writeFile leaves no half of a file behind.
func writeFile(path string, write func(io.Writer) error) error {
	var content bytes.Buffer
	if err := write(&content); err != nil {
		return err
	}
	if err := os.WriteFile(path, content.Bytes(), 0o644); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

func (c *BenchWorkload) rows(workload string) ([]string, error) {
	switch {
	case c.Rounds < 1:
		return nil, usageError("--rounds %d: must be at least 1", c.Rounds)
	case c.Side < 100*time.Millisecond:
		return nil, usageError("--side %v: must be at least 100ms", c.Side)
	case c.Records < 1000:
		return nil, usageError("--records %d: must be at least 1000", c.Records)
	case c.Idle < 0:
		return nil, usageError("--idle-partitions %d: must be at least 0", c.Idle)
	case c.Partitions < 1 || c.Pops < 1 || c.Groups < 1:
		return nil, usageError("--standing %d, --parked-pops %d, --groups %d: must be at least 1", c.Partitions, c.Pops, c.Groups)
	case c.HeldFor < time.Second || c.IdleFor < time.Second:
		return nil, usageError("--held %v, --idle-for %v: must be at least 1s", c.HeldFor, c.IdleFor)
	case c.OwnBrokers < 1:
		return nil, usageError("--own-brokers %d: must be at least 1", c.OwnBrokers)
	case c.Cluster != "" && len(c.Brokers) > 0:
		return nil, usageError("--cluster and --brokers are mutually exclusive")
	}
	all := bench.Workloads[workload]
	if len(c.Rows) == 0 {
		return all, nil
	}
	for _, row := range c.Rows {
		if !slices.Contains(all, row) {
			return nil, usageError("--rows %s: unknown scenario; bench %s supports %v", row, workload, all)
		}
	}
	return c.Rows, nil
}

// cluster is the one that was named, or a new one that stop ends.
func (c *BenchWorkload) cluster(ctx context.Context, s *Session, program string) (bench.Cluster, func(), error) {
	switch {
	case c.Cluster != "":
		got, err := bench.LoadCluster(c.Cluster)
		got.Token, got.Tenant = c.Token, c.Tenant
		return got, func() {}, err
	case len(c.Brokers) > 0:
		got := bench.Cluster{Postgres: c.DatabaseURL, Schema: c.Schema.String(), Token: c.Token, Tenant: c.Tenant}
		for _, url := range c.Brokers {
			got.Brokers = append(got.Brokers, bench.Broker{HTTP: url})
		}
		return got, func() {}, nil
	}
	fmt.Fprintf(s.Stderr, "starting a cluster of %d brokers\n", c.OwnBrokers)
	own, err := c.start(ctx, program, c.OwnBrokers)
	if err != nil {
		return bench.Cluster{}, nil, fmt.Errorf("start cluster: %w", err)
	}
	return own.Cluster, func() {
		if err := own.Stop(); err != nil {
			printf(s.Stderr, "waggle: stop cluster: %v\n", err)
		}
	}, nil
}

// start starts a dev cluster, which can be profiled if that was asked for.
func (c *BenchWorkload) start(ctx context.Context, program string, brokers int) (*bench.OwnCluster, error) {
	flags := []string{"--schema", c.Schema.String()}
	if c.Profile {
		flags = append(flags, "--admin")
	}
	return bench.StartCluster(ctx, program, brokers, flags...)
}

// NoStoreCmd is what bench runs as a process of its own.
type NoStoreCmd struct{}

// Run implements the command.
func (c *NoStoreCmd) Run(ctx context.Context, s *Session) error {
	return bench.ServeNoStore(ctx, s.Stdin, s.Stdout)
}
