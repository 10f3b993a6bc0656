package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/alecthomas/kong"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/feature/connector"
	"waggle/feature/connector/amqp"
	"waggle/feature/connector/jsonata"
	"waggle/feature/connector/kafka"
	"waggle/feature/connector/nats"
	"waggle/feature/connector/s3"
	"waggle/internal/storage/usertable"
	"waggle/node"
)

// transformEngine serves all versions of the connectors file, so that a reload adds no workers.
var transformEngine = jsonata.New()

func loadConnectors(path string, options ...connector.Option) (*connector.File, []error) {
	options = append(options, connector.WithCompiler(transformEngine.Compile))
	file, errs := connector.Load(path, os.Getenv, options...)
	for i, err := range errs {
		if _, located := errors.AsType[*connector.FileError](err); !located {
			errs[i] = &node.ConfigError{Flag: "connectors", Value: path, Cause: err.Error()}
		}
	}
	if file != nil {
		file.Drivers = map[string]connector.Driver{
			"rabbitmq": amqp.Driver, "kafka": kafka.Driver, "nats": nats.Driver, "s3": s3.Driver,
		}
	}
	return file, errs
}

// printWarnings lists the settings without effect. file may be nil.
func printWarnings(w io.Writer, file *connector.File) {
	if file == nil {
		return
	}
	for _, warning := range file.Warnings {
		printf(w, "warning: %v\n", warning)
	}
}

type connectorCmd struct {
	List connectorListCmd `cmd:"" help:"List a broker's outboxes, sources and destinations."`
	Test connectorTestCmd `cmd:"" help:"Show what a connector makes of a sample, without storing or sending it."`
}

type connectorListCmd struct{ Remote }

// Run implements the command.
func (c *connectorListCmd) Run(ctx context.Context, s *Session) error {
	read := func(cl *client.Client) (client.Connectors, error) { return cl.Admin().Connectors(ctx) }
	return request(&c.Remote, s, read, func(w io.Writer, list client.Connectors) {
		rows := [][]string{
			{"KIND", "NAME", "TYPE", "QUEUE OR TABLE", "MESSAGES HERE", "DUPLICATES", "FILTERED", "BACKLOG", "ERROR"},
		}
		for _, c := range list.Connectors {
			backlog := "-"
			if c.Kind == "outbox" {
				backlog = fmt.Sprintf("%.0f s, %d failed", c.OldestSeconds, c.FailedRows)
			}
			duplicates, filtered := "-", "-"
			if c.Kind == "source" {
				duplicates, filtered = number(c.Duplicates), number(c.Filtered)
			}
			rows = append(rows, []string{
				c.Kind, c.Name, c.Type, c.Target, number(c.Messages), duplicates, filtered, backlog,
				show.OrDash(c.LastError),
			})
		}
		table(w, rows)

		if list.ReloadError != "" {
			printf(w, "\nThe last reload was refused, so the broker still uses its earlier file:\n")
			for line := range strings.SplitSeq(list.ReloadError, "\n") {
				printf(w, "  %s\n", line)
			}
		}
	})
}

type outboxCmd struct {
	DDL    ddlCmd          `cmd:"" name:"ddl" help:"Print the SQL that creates an outbox table."`
	Failed outboxFailedCmd `cmd:"" help:"List the rows that could not be stored."`
	Retry  outboxRetryCmd  `cmd:"" help:"Relay failed rows again."`
	Replay outboxReplayCmd `cmd:"" help:"Relay sent rows again, selected by topic, time or ID."`
}

type inboxCmd struct {
	DDL ddlCmd `cmd:"" name:"ddl" help:"Print the SQL that creates an inbox table."`
}

type ddlCmd struct {
	Table  string            `env:"-" help:"Table name, optionally with a schema."`
	Column map[string]string `env:"-" placeholder:"DEFAULT=NAME" help:"Rename a column. Can be repeated."`
}

// Run implements the command.
func (c *ddlCmd) Run(s *Session, command *kong.Context) error {
	table, err := usertable.New(usertable.Kind(command.Selected().Parent.Name), c.Table, c.Column)
	if err != nil {
		return Fail(ExitUsage, err)
	}
	_, err = io.WriteString(s.Stdout, table.DDL())
	return err
}

type outboxFailedCmd struct {
	Remote
	Name string `arg:"" default:"waggle" help:"Outbox name. The default is the built-in table."`
}

// Run implements the command.
func (c *outboxFailedCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Remote, s, func(cl *client.Client) ([]client.FailedOutboxRow, error) {
		return cl.Admin().FailedOutboxRows(ctx, c.Name)
	}, func(w io.Writer, rows []client.FailedOutboxRow) {
		pageTable(w, client.Page[client.FailedOutboxRow]{Rows: rows}, []string{"ID", "TOPIC", "ERROR"}, func(r client.FailedOutboxRow) []string {
			return []string{r.ID, show.OrDash(r.Topic), r.Error}
		})
	})
}

type outboxRetryCmd struct {
	Outbox outboxFailedCmd `embed:""`
	ID     string          `env:"-" help:"Retry only this row."`
}

// Run implements the command.
func (c *outboxRetryCmd) Run(ctx context.Context, s *Session) error {
	return request(&c.Outbox.Remote, s, func(cl *client.Client) (map[string]int64, error) {
		retried, err := cl.Admin().RetryOutbox(ctx, c.Outbox.Name, c.ID)
		return map[string]int64{"retried": retried}, err
	}, writeOutcome)
}
