package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"waggle/cli/internal/demo"
	"waggle/node"
)

// forcedEndPatience bounds how long PostgreSQL may take to end at once.
const forcedEndPatience = 15 * time.Second

// DevCmd runs a cluster for one person: a private PostgreSQL and some brokers.
type DevCmd struct {
	Installation
	Brokers int    `env:"-" default:"3" help:"Number of brokers."`
	Data    string `env:"-" default:".waggle" type:"path" help:"Directory for data, logs and cluster.json."`
	Port    int    `env:"-" default:"6632" help:"Port of the first broker; the others use consecutive ports. 0 picks free ports."`
	Demo    bool   `env:"-" help:"Run sample traffic in the queues demo.*, with a slow group and some failures."`
	Kafka   bool   `env:"-" help:"Serve the Kafka protocol from port 9092 upwards, or on free ports with --port 0."`
	SQS     bool   `env:"-" help:"Serve the SQS protocol from port 9324 upwards, or on free ports with --port 0."`
	Respawn bool   `env:"-" help:"Restart brokers that exit."`
	Admin   bool   `env:"-" help:"Serve /debug/pprof on each broker (addresses are in cluster.json) and enable PostgreSQL statement statistics."`

	Connectors  string `env:"-" help:"Give the brokers this connectors file. SIGHUP reloads it."`
	ObjectStore string `env:"-" placeholder:"DIR" help:"Directory or bucket YAML file for tiered and direct queues."`
}

// Help says what else the command listens to.
func (c *DevCmd) Help() string {
	return "Send SIGUSR1 to restart PostgreSQL and test how clients and brokers recover."
}

// Run implements the command.
func (c *DevCmd) Run(ctx context.Context, s *Session) error {
	switch {
	case c.Brokers < 1 || c.Brokers > 50:
		return usageError("--brokers %d: must be between 1 and 50", c.Brokers)
	case c.Port < 0 || c.Port > 65535-c.Brokers:
		return usageError("--port %d: must be between 0 and %d for %d brokers", c.Port, 65535-c.Brokers, c.Brokers)
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the waggle executable: %w", err)
	}
	// PostgreSQL is no part of this process's group: it would outlive a forced end.
	hurry, ended := make(chan struct{}), make(chan struct{})
	defer close(ended)
	stopAtOnce := func() {
		close(hurry)
		select {
		case <-ended:
		case <-time.After(forcedEndPatience):
		}
	}
	s.beforeForcedEnd.Store(&stopAtOnce)
	restart := make(chan os.Signal, 1)
	signal.Notify(restart, syscall.SIGUSR1)
	defer signal.Stop(restart)
	config := node.DevConfig{
		Brokers: c.Brokers, Dir: c.Data, Port: c.Port, Respawn: c.Respawn, Admin: c.Admin, Program: program, Environ: s.Environ,
		Say: escapingWriter{s.Stdout}, Logger: newLogger(s.Stderr, "warn"), Hurry: hurry, Restart: restart,
		Schema: c.Schema.String(), Kafka: c.Kafka, SQS: c.SQS,
	}
	if c.Connectors != "" {
		if _, errs := loadConnectors(c.Connectors); len(errs) > 0 {
			return Fail(ExitUsage, errors.Join(errs...))
		}

		reload, end := s.connectorReload(c.Connectors)
		defer end()
		config.Connectors, config.ConnectorReload = c.Connectors, reload
	}
	if c.ObjectStore != "" {
		if err := prepareDevObjectStore(ctx, c.ObjectStore, s.Stderr); err != nil {
			return Fail(ExitUsage, err)
		}
		config.ObjectStore = c.ObjectStore
	}
	if c.Demo {
		config.Traffic, config.Environ = demo.Run, append([]string{"METRICS_FLUSH_MS=5s"}, s.Environ...)
	}
	return serveError(node.RunDev(ctx, config))
}
