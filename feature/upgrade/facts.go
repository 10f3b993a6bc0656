package upgrade

import (
	"context"
	"errors"
	"fmt"

	"waggle/feature/upgrade/store"
	"waggle/internal/storage/compat"
	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
	"waggle/pg"
	"waggle/pg/schema"
)

// Facts are what a plan is made from. Only Status is required.
type Facts struct {
	// Status is as the planning build sees it.
	Status *schema.Status
	// Schema is that of the installation.
	Schema namespace.Name

	// InUse has the features in use that the target lacks.
	InUse []compat.Finding
	// Lost has the existing data that `migrate down` would delete, if the target needs that command.
	Lost []compat.LossFinding
	// Unfit says why brokers cannot start on this server with this role, or is nil.
	Unfit *schema.UnfitError
	// Drift counts the differences between the tables and their migrations.
	Drift int
	// Role is nil if it is not known.
	Role *store.Role
	// Directories are the spools that the database knows of.
	Directories []store.SpoolDirectory
	// Spools are what the live brokers say of theirs. Gather leaves them to its caller.
	Spools []Spool
	// Workers are those that brokers have seen lately.
	Workers []store.Workers
	// Access describes the authentication of the live brokers and of the new ones.
	Access Access
}

// Spool is the state of a live broker's spool.
type Spool struct {
	// Broker is its name, or empty if the brokers could not be listed.
	Broker string
	// Unknown says why it could not be asked, or is empty.
	Unknown string
	// Pending counts its messages, and KeptFiles the files whose replay has failed.
	Pending, KeptFiles int64
	// Maintenance says that it spools all pushes.
	Maintenance bool
}

// Gather reads the facts for a plan to the target. The URL must not lead through a transaction pooler, and build is
// the version of this program.
func Gather(ctx context.Context, url, build string, target Target) (*Facts, error) {
	name, err := pgconnect.SchemaIn(url)
	if err != nil {
		return nil, err
	}
	facts := &Facts{Schema: name}
	if err := facts.readSchema(ctx, url, build, target); err != nil {
		return nil, err
	}
	if err := facts.checkServer(ctx, url); err != nil {
		return nil, err
	}
	if facts.Status.Database.Current < schema.Releases[0].Knows || facts.Drift > 0 {
		return facts, nil
	}
	return facts, facts.readUses(ctx, url, target)
}

// HasLiveSpools reports whether Spools should be filled in.
func (f *Facts) HasLiveSpools() bool {
	for _, directory := range f.Directories {
		if !directory.Orphaned {
			return true
		}
	}
	return false
}

func (f *Facts) readSchema(ctx context.Context, url, build string, target Target) error {
	m, err := schema.OpenMigration(ctx, url, schema.Options{Build: build})
	if err != nil {
		return err
	}
	defer m.Close(ctx)

	f.Status, err = m.BriefStatus(ctx, schema.ThisBuild(build))
	if err != nil || f.Status.Build.Verdict != schema.Admitted {
		return err
	}

	_, err = m.Check(ctx)
	if wrong, ok := errors.AsType[*schema.ShapeError](err); ok {
		f.Drift = len(wrong.Differences)
		return nil
	}
	if err != nil || f.Status.Database.Floor <= target.Knows {
		return err
	}

	f.Lost, err = m.Losses(ctx, min(f.Status.Database.Current, target.Knows))
	return err
}

func (f *Facts) checkServer(ctx context.Context, url string) error {
	examination, err := pg.OpenExamination(ctx, url)
	if err != nil {
		return err
	}
	defer examination.Close()

	err = examination.CheckServer(ctx)
	if errors.As(err, &f.Unfit) {
		return nil
	}
	return err
}

func (f *Facts) readUses(ctx context.Context, url string, target Target) error {
	conn, err := pg.Connect(ctx, url, "waggle migrate plan")
	if err != nil {
		return err
	}
	defer pgconnect.Close(conn)
	at := f.Status.Database

	role, err := store.ReadRole(ctx, conn)
	if err != nil {
		return fmt.Errorf("read privileges: %w", err)
	}
	f.Role = &role
	if f.Status.Build.Verdict == schema.Newer {
		return nil // this build's statements may not fit the tables
	}

	f.Directories, err = store.ListSpools(ctx, conn)
	if err != nil {
		return fmt.Errorf("list spools: %w", err)
	}
	f.Access.HasKeys, err = store.HasKeys(ctx, conn, at.Current)
	if err != nil {
		return fmt.Errorf("find API keys: %w", err)
	}
	if at.Current < schema.BuildNeeds {
		return nil // the other statements need later tables
	}

	lacked := compat.Select(func(c *compat.Feature) bool { return target.lacks(c) && c.AvailableAt(at.Current) })
	f.InUse, err = compat.Find(ctx, conn, at.Current, lacked)
	if err != nil {
		return err
	}
	f.Workers, err = store.ListWorkers(ctx, conn)
	if err != nil {
		return fmt.Errorf("list workers: %w", err)
	}
	return nil
}
