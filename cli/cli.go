package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/alecthomas/kong"
)

// CLI is the command tree.
type CLI struct {
	Serve     ServeCmd     `cmd:"" help:"Run a broker."`
	Dev       DevCmd       `cmd:"" help:"Run a local development cluster with its own PostgreSQL."`
	Push      PushCmd      `cmd:"" help:"Push JSON or CSV from a file or standard input to a queue."`
	Pop       PopCmd       `cmd:"" help:"Consume messages from a queue and print them as JSON lines."`
	Tail      tailCmd      `cmd:"" help:"Print the newest messages of a queue without consuming them."`
	Ack       AckCmd       `cmd:"" help:"Acknowledge messages by ID or from pop output."`
	Queue     QueueCmd     `cmd:"" help:"Inspect, configure, pause, purge and delete queues."`
	Group     GroupCmd     `cmd:"" help:"List, describe and delete consumer groups."`
	Task      taskCmd      `cmd:"" help:"List, pause and resume tasks."`
	Limit     limitCmd     `cmd:"" help:"List and override the limits of tasks."`
	Job       jobCmd       `cmd:"" help:"List, show, wait for and cancel jobs."`
	Flow      flowCmd      `cmd:"" help:"List, show and cancel flows."`
	Signal    signalCmd    `cmd:"" help:"Send a signal to the jobs of an app that wait for it, or forget one."`
	Seek      SeekCmd      `cmd:"" help:"Move a consumer group backwards or forwards in a queue."`
	DLQ       DLQCmd       `cmd:"" name:"dlq" help:"List, replay and delete dead letters."`
	Timer     timerCmd     `cmd:"" help:"Inspect and cancel delayed messages."`
	Schedule  scheduleCmd  `cmd:"" help:"Push messages on a cron schedule."`
	KV        kvCmd        `cmd:"" name:"kv" help:"Read and write the key-value store."`
	Ephemeral ephemeralCmd `cmd:"" help:"Use in-memory queues."`
	Spool     spoolCmd     `cmd:"" help:"Inspect and replay pushes that are buffered on broker disks."`
	Outbox    outboxCmd    `cmd:"" help:"Create outbox tables, retry failed rows and replay sent ones."`
	Inbox     inboxCmd     `cmd:"" help:"Create inbox tables."`
	Connector connectorCmd `cmd:"" help:"Inspect and test outboxes, sources and destinations."`
	Export    exportCmd    `cmd:"" help:"Print queues, groups and schedules as YAML."`
	Apply     applyCmd     `cmd:"" help:"Create and change queues, groups and schedules from a YAML file."`
	Copy      copyCmd      `cmd:"" help:"Copy queues to another deployment."`
	APIKey    apiKeyCmd    `cmd:"" name:"api-key" help:"Create, list, rotate and revoke API keys."`
	Objects   objectsCmd   `cmd:"" help:"Inspect, verify and adopt the messages in the object store."`
	Migrate   MigrateCmd   `cmd:"" help:"Inspect and migrate the database schema."`
	Leader    LeaderCmd    `cmd:"" help:"Inspect and control the leader and its maintenance jobs."`
	Why       WhyCmd       `cmd:"" help:"Diagnose why messages are not delivered, or what a job or flow waits for."`
	Audit     auditCmd     `cmd:"" help:"List administrative changes and who made them."`
	Health    HealthCmd    `cmd:"" help:"Check broker health."`
	Doctor    DoctorCmd    `cmd:"" help:"Check the brokers and database for problems and suggest fixes."`
	Mesh      MeshCmd      `cmd:"" help:"Inspect the gossip mesh and rotate its encryption key."`
	Bench     BenchCmd     `cmd:"" help:"Benchmark a cluster against baselines on the same machine."`
	Explain   ExplainCmd   `cmd:"" help:"Show the cause and remedy for a code such as WG0022."`
	Version   VersionCmd   `cmd:"" help:"Print the version (also: waggle --version)."`

	Help       helpCmd       `cmd:"" help:"Show help for a command."`
	Completion completionCmd `cmd:"" help:"Print a completion script for bash, zsh or fish."`
	Complete   completeCmd   `cmd:"" name:"__complete" hidden:"" help:"Print candidates for the completion scripts."`
	Kubernetes kubernetesCmd `cmd:"" hidden:"" help:"Create the Secrets of the Helm chart, from a pod."`
}

// Session is what a command may touch of the process it runs in.
type Session struct {
	Args    []string
	Environ []string
	Stdin   io.Reader
	Stdout  io.Writer
	Stderr  io.Writer
	Version string

	// beforeForcedEnd is what a command has to do even if nobody wants to wait for its orderly end.
	beforeForcedEnd atomic.Pointer[func()]
	// terminal is set by a command that takes SIGHUP as a request to reload.
	terminal atomic.Pointer[terminalWatch]
	// logs is set if the session owns the process, and so its signals and standard streams.
	logs *processLogs
}

// Main runs the process's own command line and returns its exit code. The first SIGINT, SIGTERM or SIGHUP ends the command's
// context, a second one the process; but not a second SIGHUP, which the shell and the kernel both send when a terminal closes.
// Under nohup SIGHUP stays ignored. With --connectors, it reloads that file instead.
func Main(version string) int {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	s := &Session{
		Args:    os.Args[1:],
		Environ: os.Environ(),
		Stdin:   os.Stdin,
		Stdout:  os.Stdout,
		Stderr:  os.Stderr,
		Version: strings.TrimSpace(version),
		logs:    &processLogs{},
	}
	defer s.logs.flush()
	s.handleSignals(stop)
	return Run(ctx, s)
}

// Run parses the session's arguments, runs the command and returns the exit code.
func Run(ctx context.Context, s *Session) int {
	defer transformEngine.Close()

	command, code := parse(s)
	if command == nil {
		return code
	}
	if s.logs != nil {
		s.logs.protect(s, command.Command())
	}
	command.BindTo(ctx, (*context.Context)(nil))
	return report(s.Stderr, withSchema(command, command.Run(s)))
}

// exited is thrown by kong's exit hook, which help calls in the middle of parsing.
type exited int

func parse(s *Session) (command *kong.Context, code int) {
	defer func() {
		switch e := recover().(type) {
		case nil:
		case exited:
			command, code = nil, int(e)
		default:
			panic(e)
		}
	}()
	environment := newEnvironment(s.Environ)
	args := expandVersionFlag(s.Args)
	parser, err := kong.New(
		commandTree(args),
		kong.Name("waggle"),
		kong.Description("A message broker on PostgreSQL. "+
			"Every setting except --api-keys is available as a flag and as an environment variable. "+
			"The target of a command, such as a queue, must be given on the command line."),
		kong.Writers(s.Stdout, s.Stderr),
		kong.Exit(func(code int) { panic(exited(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, FlagsLast: true}),
		kong.PostBuild(environment.register),
		durationFlags(),
		kong.Resolvers(environment),
	)
	if err != nil {
		return nil, report(s.Stderr, fmt.Errorf("build command line: %w", err))
	}
	command, errs := parseAll(parser, environment, args)
	if len(errs) > 0 && command != nil {
		if serve, ok := command.Selected().Target.Addr().Interface().(*ServeCmd); ok {
			errs = append(errs, serve.errorsBesides(environment.unread, s)...)
		}
		command = nil
	}
	for _, err := range errs {
		code = report(s.Stderr, Fail(ExitUsage, err))
	}
	return command, code
}
