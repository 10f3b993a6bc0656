package engine

import (
	"context"

	"go.uber.org/zap"

	"waggle/pg/schema"
)

func withMigration[T any](ctx context.Context, databaseURL string, do func(*schema.Migration) (T, error)) (result T, err error) {
	m, err := schema.OpenMigration(ctx, databaseURL, schema.Options{Build: build().Version, Logger: zap.NewNop()})
	if err != nil {
		return result, err
	}
	defer m.Close(ctx)
	return do(m)
}

// SchemaStatus returns the database's schema version, the pending migrations and the live brokers, like `waggle migrate status`.
func SchemaStatus(ctx context.Context, databaseURL string) (*schema.Status, error) {
	return withMigration(ctx, databaseURL, func(m *schema.Migration) (*schema.Status, error) { return m.Status(ctx, build()) })
}

// Migrate applies the migrations that running brokers of the previous release tolerate, like `waggle migrate up`.
func Migrate(ctx context.Context, databaseURL string) (schema.Result, error) {
	return withMigration(ctx, databaseURL, func(m *schema.Migration) (schema.Result, error) { return m.Up(ctx, 0) })
}

// Finalize applies the remaining migrations, like `waggle migrate finalize`. It fails while older brokers are running.
func Finalize(ctx context.Context, databaseURL string) (schema.Finalized, error) {
	return withMigration(ctx, databaseURL, func(m *schema.Migration) (schema.Finalized, error) { return m.Finalize(ctx, 0, false) })
}
