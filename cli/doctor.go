package cli

import (
	"cmp"
	"context"
	"io"
	"os"
	"strings"
	"time"

	"waggle/cli/bench"
	"waggle/cli/doctor"
	"waggle/node"
)

// DoctorCmd examines a deployment and changes nothing.
type DoctorCmd struct {
	Database
	Output
	URL     []string      `name:"url" sep:"," default:"http://127.0.0.1:6632" help:"Broker URLs, comma-separated or repeated. Each broker and the peers it reports are checked."`
	Token   string        `secret:"" help:"Bearer token with the read-only role or higher."`
	Cluster string        `env:"-" type:"path" help:"Path to a dev cluster's cluster.json. Replaces the broker and database URLs."`
	Pool    int           `default:"16" help:"The brokers' --pool setting."`
	Lanes   int           `default:"0" help:"The brokers' --lanes setting; 0 means automatic."`
	FailOn  string        `env:"-" enum:"problem,warning" default:"warning" help:"Lowest severity that fails the command: problem (exit code 1) or warning (exit code 7)."`
	Lag     time.Duration `env:"-" default:"5m" help:"Maximum acceptable consumer group lag."`

	ObjectStore string `placeholder:"FILE" help:"The brokers' --object-store, which is tested with a small object."`
}

// chosenLanes is the most that a broker chooses itself.
const chosenLanes = 2

// oldSnapshot is when a transaction is long enough for anything that a broker's database is for.
const oldSnapshot = time.Minute

// Run implements the command.
func (c *DoctorCmd) Run(ctx context.Context, s *Session) error {
	config, err := c.config(s)
	if err != nil {
		return err
	}
	config.ObjectStore, err = openObjectStore(c.ObjectStore)
	if err != nil {
		return Fail(ExitUsage, err)
	}
	report, err := doctor.Examine(ctx, config)
	if err != nil {
		return Fail(ExitUsage, err)
	}
	if err := c.print(s.Stdout, report, func(w io.Writer) { writeReport(w, report) }); err != nil {
		return err
	}
	return diagnosis(report, doctor.Severity(c.FailOn))
}

func (c *DoctorCmd) config(s *Session) (doctor.Config, error) {
	config := doctor.Config{
		Limits: doctor.Limits{Pool: c.Pool, Lanes: cmp.Or(c.Lanes, chosenLanes), Lag: c.Lag, Snapshot: oldSnapshot},
		URLs:   c.URL, Token: c.Token, Build: s.Version, Schema: c.Schema.String(),
	}
	if c.Cluster != "" {
		cluster, err := bench.LoadCluster(c.Cluster)
		if err != nil {
			return config, Fail(ExitUsage, err)
		}
		config.URLs, config.LookAtDatabase, config.DirectURL = nil, true, cluster.Postgres
		config.Schema = cluster.Schema
		c.ObjectStore = cmp.Or(c.ObjectStore, cluster.ObjectStore)
		for _, b := range cluster.Brokers {
			config.URLs = append(config.URLs, b.HTTP)
		}
		return config, nil
	}
	config.DatabaseURL = c.url()
	if config.DatabaseURL == "" && c.DirectURL == "" && os.Getenv("PGHOST") == "" && os.Getenv("PGDATABASE") == "" && os.Getenv("PGSERVICE") == "" {
		return config, nil
	}
	var err error
	config.LookAtDatabase = true
	config.DirectURL, err = node.DirectURL(c.url(), c.DirectURL)
	if err != nil {
		return config, Fail(ExitUsage, err)
	}
	return config, nil
}

// diagnosis is the exit code: the worst finding's, where the table of exit codes has one for it.
func diagnosis(report *doctor.Report, failOn doctor.Severity) error {
	switch {
	case report.Has("database-unreachable", "database-unfit", "connections-used-up"):
		return Fail(ExitDatabase, nil)
	case report.Has("gate-closed"):
		return Fail(ExitGate, nil)
	case report.Count(doctor.Problem) > 0:
		return Fail(ExitFailed, nil)
	case report.Count(doctor.Warning) > 0 && failOn == doctor.Warning:
		return Fail(ExitWarning, nil)
	}
	return nil
}

func writeReport(w io.Writer, report *doctor.Report) {
	for _, f := range report.Findings {
		printf(w, "%-8s %s: %s. %s\n", strings.ToUpper(string(f.Severity)), f.Name, strings.TrimSuffix(f.Text, "."), f.Remedy)
	}
	database := "not examined"
	if report.Database {
		database = "examined"
	}
	if report.PostgreSQL != "" {
		database += ", PostgreSQL " + report.PostgreSQL
	}
	printf(w, "problems: %d, warnings: %d, remarks: %d; brokers that answered: %d, database: %s\n", report.Count(doctor.Problem),
		report.Count(doctor.Warning), report.Count(doctor.Remark), report.Brokers, database)
}
