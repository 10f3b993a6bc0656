package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/google/uuid"

	"waggle/cli/internal/show"
	"waggle/internal/domain/health"
	"waggle/internal/storage/objectref"
	"waggle/pg/schema"
)

// MigrateCmd groups the commands about the schema. They work on the database itself, whether brokers run or not.
type MigrateCmd struct {
	Status   MigrateStatusCmd   `cmd:"" help:"Show the schema versions of the database, this build and each live broker."`
	Plan     migratePlanCmd     `cmd:"" help:"Print the steps of an upgrade or a rollback, and what is in their way."`
	Versions MigrateVersionsCmd `cmd:"" help:"List migrations and whether they have been applied."`
	Up       MigrateUpCmd       `cmd:"" help:"Create the schema or apply backward-compatible migrations, as broker startup does, and release any hold."`
	Finalize MigrateFinalizeCmd `cmd:"" help:"Finish an upgrade: lock out builds that lack the latest migration, then apply the deferred migrations."`
	Down     MigrateDownCmd     `cmd:"" help:"Roll the schema back, unless that deletes data, until migrate up."`

	Check       MigrateCheckCmd       `cmd:"" help:"Check the tables against this build's schema and print SQL to repair them."`
	Queue       MigrateQueueCmd       `cmd:"" help:"Inspect and change the record format of queues."`
	NewIdentity MigrateNewIdentityCmd `cmd:"" name:"new-identity" help:"Give a physical copy of a database its own cluster identity. Not needed after restoring a dump."`
}

// Migrator is the flags and the connection of all of them.
type Migrator struct {
	Database
	Output
}

// Target chooses a step.
type Target struct {
	TargetVersion int `name:"target-version" env:"-" help:"Schema version to migrate to. Defaults to the latest possible."`
}

func (m *Migrator) open(ctx context.Context, s *Session) (*schema.Migration, error) {
	address, err := m.direct()
	if err != nil {
		return nil, err
	}
	opened, err := schema.OpenMigration(ctx, address, schema.Options{Build: s.Version, Logger: newLogger(s.Stderr, "info")})
	if err != nil {
		return nil, databaseError(err)
	}
	return opened, nil
}

func numbers(list []int) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(list), " ", ", "), "[]")
}

// MigrateVersionsCmd lists steps.
type MigrateVersionsCmd struct{ Migrator }

// Run implements the command.
func (c *MigrateVersionsCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	list, err := m.Versions(ctx)
	if err != nil {
		return databaseError(err)
	}
	return c.print(s.Stdout, list, func(w io.Writer) {
		rows := [][]string{{"SCOPE", "VERSION", "NAME", "KIND", "DOWN", "APPLIED", "BY"}}
		for _, step := range list {
			kind, down := "additive", "no"
			switch {
			case !step.Known:
				kind, down = "unknown to this build", "-"
			case step.RaisesFloor:
				kind = "raises the minimum version"
			}
			if step.Reversible {
				down = "yes"
			}
			rows = append(rows, []string{
				string(step.Scope), number(int64(step.Version)), step.Name, kind, down, momentOrDash(step.AppliedAt),
				show.OrDash(step.AppliedBy),
			})
		}
		table(w, rows)
	})
}

// moved is the answer of the commands that move the schema.
type moved struct {
	Before  int   `json:"before"`
	After   int   `json:"after"`
	Applied []int `json:"applied"`
	Floor   *int  `json:"floor,omitempty"`
}

func movedBy(result schema.Result) moved {
	m := moved{Before: result.Before, After: result.After, Applied: []int{}}
	for _, step := range result.Applied {
		m.Applied = append(m.Applied, step.Version)
	}
	return m
}

// MigrateUpCmd applies additive steps.
type MigrateUpCmd struct {
	Migrator
	Target
	Print bool `env:"-" help:"Print the SQL instead of applying it, so that a more privileged role can run it."`
}

// Run implements the command.
func (c *MigrateUpCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	if c.Print {
		script, err := m.Script(ctx, c.TargetVersion)
		if err != nil {
			return databaseError(err)
		}
		if script == "" {
			script = "-- nothing to apply\n"
		}
		_, err = io.WriteString(s.Stdout, script)
		return err
	}
	result, err := m.Up(c.audited(ctx, s), c.TargetVersion)
	if err != nil {
		return databaseError(err)
	}
	status, err := m.Status(ctx, schema.ThisBuild(s.Version))
	if err != nil {
		return databaseError(err)
	}
	return c.print(s.Stdout, movedBy(result), func(w io.Writer) {
		if len(result.Applied) == 0 {
			fmt.Fprintf(w, "nothing to apply: the database is at version %d\n", result.After)
		} else {
			fmt.Fprintf(w, "the database is at version %d (previously %d)\n", result.After, result.Before)
		}
		if waiting := status.Build.PendingFinalize; len(waiting) > 0 {
			printf(w, "migrations %s require `waggle migrate finalize`\n", numbers(waiting))
		}
	})
}

// MigrateFinalizeCmd raises the floor.
type MigrateFinalizeCmd struct {
	Migrator
	Target
	DryRun       bool `env:"-" help:"List the live brokers that block finalizing, without changing anything."`
	RecordFormat int  `env:"-" help:"Record format for new queues."`
}

// Run implements the command.
func (c *MigrateFinalizeCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	done, err := m.Finalize(c.audited(ctx, s), c.TargetVersion, c.DryRun)
	if err != nil {
		return c.blocked(s, err)
	}
	if c.RecordFormat != 0 {
		if err := m.SetRecordFormat(c.audited(ctx, s), c.RecordFormat, c.DryRun); err != nil {
			return c.blocked(s, err)
		}
	}
	answer := movedBy(done.Result)
	answer.Floor = &done.Floor
	return c.print(s.Stdout, answer, func(w io.Writer) {
		switch {
		case c.DryRun:
			fmt.Fprintf(w, "nothing blocks raising the minimum compatible version to %d\n", done.Floor)
		case len(done.Applied) == 0:
			fmt.Fprintf(w, "nothing to finalize: the database is at version %d, minimum compatible version %d\n", done.After, done.Floor)
		default:
			fmt.Fprintf(w, "the database is at version %d, minimum compatible version %d; builds that lack migration %d are locked out\n", done.After, done.Floor, done.Floor)
		}
	})
}

// blocked prints each blocker on a line of its own, its name first.
func (m *Migrator) blocked(s *Session, err error) error {
	var blocked *schema.BlockedError
	if !errors.As(err, &blocked) {
		return databaseError(err)
	}
	printed := m.print(s.Stdout, struct {
		Blockers []schema.Member `json:"blockers"`
	}{blocked.Blockers}, func(w io.Writer) {
		for _, b := range blocked.Blockers {
			printf(w, "%s\n", blocked.Line(b))
		}
	})
	if printed != nil {
		return printed
	}
	remedy := "upgrade or stop"
	if blocked.Alive || blocked.Down {
		remedy = "stop"
	}
	text := fmt.Sprintf("%s is blocked by %d live brokers; %s them", blocked.What, len(blocked.Blockers), remedy)
	if blocked.Anyway != nil {
		text = fmt.Sprintf("%s is blocked by %d live brokers and would still fail if they were stopped: %v", blocked.What, len(blocked.Blockers), blocked.Anyway)
	}
	return Fail(ExitRefused, errors.New(text))
}

// reverted is the output of `migrate down`.
type reverted struct {
	moved
	Dropped []string           `json:"dropped"`
	Kept    []schema.KeptTable `json:"kept"`
	// SuspendedJobs counts those that have become dead letters.
	SuspendedJobs int64 `json:"suspendedJobs,omitempty"`
}

func (r reverted) writeChanges(w io.Writer) {
	for _, dropped := range r.Dropped {
		printf(w, "dropped %s\n", dropped)
	}

	for _, kept := range r.Kept {
		printf(w, "kept table %s: %s\n", kept.Name, kept.Reason)
	}

	if r.SuspendedJobs > 0 {
		printf(w, "moved %s to the dead letters; a replay runs all steps again\n",
			health.Counted(r.SuspendedJobs, "suspended job"))
	}
}

// MigrateDownCmd undoes steps.
type MigrateDownCmd struct {
	Migrator
	TargetVersion int `name:"target-version" env:"-" required:"" help:"Schema version to roll back to."`

	AcceptLoss []string `env:"-" placeholder:"NAME" help:"Delete the data that a refusal has named. Can be repeated."`
}

// Run implements the command.
func (c *MigrateDownCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	result, err := m.Down(c.audited(ctx, s), c.TargetVersion, c.AcceptLoss...)
	if losses, ok := errors.AsType[*schema.LossError](err); ok {
		return c.refuseLosses(s, losses)
	}
	if err != nil {
		return c.blocked(s, err)
	}
	answer := reverted{
		moved:   movedBy(result),
		Dropped: orEmpty(result.Dropped),
		Kept:    orEmpty(result.Kept),

		SuspendedJobs: result.SuspendedJobs,
	}
	return c.print(s.Stdout, answer, func(w io.Writer) {
		fmt.Fprintf(w, "the database is held at version %d until `waggle migrate up` (previously %d)\n", result.After, result.Before)
		answer.writeChanges(w)
	})
}

// MigrateNewIdentityCmd makes a clone of a server a cluster of its own.
type MigrateNewIdentityCmd struct{ Migrator }

// Run implements the command.
func (c *MigrateNewIdentityCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	before, after, err := m.NewIdentity(c.audited(ctx, s))
	if err != nil {
		return c.blocked(s, err)
	}
	return c.print(s.Stdout, struct {
		Before string `json:"before"`
		After  string `json:"after"`
	}{before.String(), after.String()}, func(w io.Writer) {
		printf(w, "the cluster ID is now %s (previously %s); brokers on this database will not join the original cluster\n", after, before)
	})
}

// MigrateQueueCmd groups the commands about the format of stored records.
type MigrateQueueCmd struct {
	Status MigrateQueueStatusCmd `cmd:"" help:"List queues that use a record format other than 1."`
	Up     MigrateQueueUpCmd     `cmd:"" help:"Switch queues to a newer record format. Builds that cannot read it are locked out."`
	Down   MigrateQueueDownCmd   `cmd:"" help:"Switch queues to an older record format. The leader rewrites stored records."`
}

// Chosen chooses queues.
type Chosen struct {
	Queues []string   `arg:"" optional:"" name:"queue" help:"Queues to migrate."`
	All    bool       `env:"-" help:"Migrate all queues, or all queues of --tenant."`
	Tenant *uuid.UUID `help:"Tenant that owns the queues. Defaults to the default tenant, or to all tenants with --all."`
}

// defaultTenant owns the queues of calls that name no tenant.
var defaultTenant = uuid.MustParse("00000000-0000-0000-0000-000000000001")

func (c *Chosen) queues() (schema.Queues, error) {
	switch {
	case c.All == (len(c.Queues) > 0):
		return schema.Queues{}, Fail(ExitUsage, errors.New("specify either queue names or --all"))
	case c.All:
		return schema.Queues{Tenant: c.Tenant}, nil
	case c.Tenant == nil:
		return schema.Queues{Tenant: &defaultTenant, Names: c.Queues}, nil
	default:
		return schema.Queues{Tenant: c.Tenant, Names: c.Queues}, nil
	}
}

// MigrateQueueStatusCmd shows the record formats of queues.
type MigrateQueueStatusCmd struct{ Migrator }

// Run implements the command.
func (c *MigrateQueueStatusCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	status, err := m.Status(ctx, schema.ThisBuild(s.Version))
	if err != nil {
		return databaseError(err)
	}
	moved := status.MovedQueues()
	return c.print(s.Stdout, struct {
		NewQueues int                  `json:"newQueues"`
		Queues    []schema.QueueFormat `json:"queues"`
	}{status.Database.RecordFormat, moved}, func(w io.Writer) {
		fmt.Fprintf(w, "new queues write record format %d; unlisted queues use format 1\n", status.Database.RecordFormat)
		writeQueues(w, moved)
	})
}

func writeQueues(w io.Writer, queues []schema.QueueFormat) {
	if len(queues) == 0 {
		return
	}
	rows := [][]string{{"QUEUE", "TENANT", "WRITE FORMAT", "MIN READER FORMAT", ""}}
	for _, q := range queues {
		note := ""
		if q.ReadFloor > q.WriteFormat {
			note = "rewrite in progress"
		}
		if note != "" && q.ReadFloor >= int(objectref.Format) {
			note += ", after any tiered messages are back"
		}
		rows = append(rows, []string{q.Name, q.Tenant.String(), number(int64(q.WriteFormat)), number(int64(q.ReadFloor)), note})
	}
	table(w, rows)
}

// MigrateQueueUpCmd moves queues to a later record format.
type MigrateQueueUpCmd struct {
	Migrator
	Chosen
	Format int `name:"target-version" env:"-" help:"Record format. Defaults to 4. Only tiered queues need 5."`
}

// Run implements the command.
func (c *MigrateQueueUpCmd) Run(ctx context.Context, s *Session) error {
	format := cmp.Or(c.Format, int(objectref.Format)-1) // references would only stand in the way of a rollback
	return c.move(ctx, s, &c.Chosen, format, (*schema.Migration).RecordsUp,
		"moved to record format %d; stored records are unchanged\n")
}

// MigrateQueueDownCmd moves queues back to an earlier record format.
type MigrateQueueDownCmd struct {
	Migrator
	Chosen
	Format int `name:"target-version" env:"-" default:"1" help:"Record format."`
}

// Run implements the command.
func (c *MigrateQueueDownCmd) Run(ctx context.Context, s *Session) error {
	return c.move(ctx, s, &c.Chosen, c.Format, (*schema.Migration).RecordsDown,
		"moved to record format %d; the leader rewrites stored records; "+
			"run `waggle migrate queue status` to check progress\n"+
			"metadata is never dropped, nor are binary payloads: a queue that holds any keeps older builds "+
			"locked out, and `waggle leader status` shows why\n")
}

func (m *Migrator) move(ctx context.Context, s *Session, chosen *Chosen, format int,
	by func(*schema.Migration, context.Context, schema.Queues, int) ([]schema.QueueFormat, error), said string,
) error {
	queues, err := chosen.queues()
	if err != nil {
		return err
	}
	opened, err := m.open(ctx, s)
	if err != nil {
		return err
	}
	defer opened.Close(ctx)
	moved, err := by(opened, m.audited(ctx, s), queues, format)
	if err != nil {
		return m.blocked(s, err)
	}
	return m.print(s.Stdout, moved, func(w io.Writer) {
		if len(moved) == 0 {
			fmt.Fprintln(w, "nothing to migrate")
			return
		}
		_, _ = fmt.Fprintf(w, "%s "+said, health.Counted(len(moved), "queue"), format)
		writeQueues(w, moved)
	})
}

// MigrateCheckCmd compares the tables with what this build needs.
type MigrateCheckCmd struct{ Migrator }

// Run implements the command.
func (c *MigrateCheckCmd) Run(ctx context.Context, s *Session) error {
	m, err := c.open(ctx, s)
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	differences, err := m.Check(ctx)
	var wrong *schema.ShapeError
	if errors.As(err, &wrong) {
		differences = wrong.Differences
	} else if err != nil {
		return databaseError(err)
	}
	printed := c.print(s.Stdout, struct {
		Differences []schema.Difference `json:"differences"`
	}{orEmpty(differences)}, func(w io.Writer) {
		if len(differences) == 0 {
			fmt.Fprintln(w, "-- the tables match this build's schema")
			return
		}
		fmt.Fprint(w, (&schema.ShapeError{Differences: differences}).Script())
	})
	if printed != nil || wrong == nil {
		return printed
	}
	return Fail(ExitGate, wrong)
}
