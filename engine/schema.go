package engine

import (
	"context"

	"go.uber.org/zap"

	"waggle/feature/audittrail"
	"waggle/internal/storage/namespace"
	"waggle/node"
	"waggle/pg/schema"
)

func withMigration[T any](ctx context.Context, c Config, do func(context.Context, *schema.Migration) (T, error),
) (result T, err error) {
	name, err := namespace.Parse(c.Schema)
	if err != nil {
		return result, &node.ConfigError{Flag: "schema", Value: c.Schema, Cause: err.Error()}
	}

	url := name.InURL(c.DatabaseURL)
	m, err := schema.OpenMigration(ctx, url, schema.Options{Build: build().Version, Logger: zap.NewNop()})
	if err != nil {
		return result, err
	}
	defer m.Close(ctx)
	return do(audittrail.Direct(ctx, url, newLogger(c.Logger)), m)
}

// SchemaStatus returns the database's schema version, the pending migrations and the live brokers, like `waggle migrate status`.
func SchemaStatus(ctx context.Context, databaseURL string) (*schema.Status, error) {
	return Config{DatabaseURL: databaseURL}.SchemaStatus(ctx)
}

// Migrate applies the migrations that running brokers of the previous release tolerate, like `waggle migrate up`.
func Migrate(ctx context.Context, databaseURL string) (schema.Result, error) {
	return Config{DatabaseURL: databaseURL}.Migrate(ctx)
}

// Finalize applies the remaining migrations, like `waggle migrate finalize`. It fails while older brokers are running.
func Finalize(ctx context.Context, databaseURL string) (schema.Finalized, error) {
	return Config{DatabaseURL: databaseURL}.Finalize(ctx)
}

// SchemaStatus is the function SchemaStatus for the installation that DatabaseURL and Schema select.
func (c Config) SchemaStatus(ctx context.Context) (*schema.Status, error) {
	return withMigration(ctx, c, func(ctx context.Context, m *schema.Migration) (*schema.Status, error) {
		return m.Status(ctx, build())
	})
}

// Migrate is the function Migrate for the installation that DatabaseURL and Schema select.
func (c Config) Migrate(ctx context.Context) (schema.Result, error) {
	return withMigration(ctx, c, func(ctx context.Context, m *schema.Migration) (schema.Result, error) {
		return m.Up(ctx, 0)
	})
}

// Finalize is the function Finalize for the installation that DatabaseURL and Schema select.
func (c Config) Finalize(ctx context.Context) (schema.Finalized, error) {
	return withMigration(ctx, c, func(ctx context.Context, m *schema.Migration) (schema.Finalized, error) {
		return m.Finalize(ctx, 0, false)
	})
}
