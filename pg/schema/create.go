package schema

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/internal/storage/namespace"
)

// create applies steps to an empty database and finalizes it. The caller holds the migration lock.
//
// It uses one transaction, so an interrupted attempt leaves the database empty and no older build can start on an intermediate
// version. A database that has a migration history is therefore never one that this function still has to finish.
func (a *applier) create(ctx context.Context, steps []Step) (Result, error) {
	began := time.Now()
	if err := a.setLockTimeout(ctx, a.options.StatementPatience); err != nil {
		return Result{}, err
	}
	result := Result{Applied: steps}
	err := pgx.BeginFunc(ctx, a.conn, func(tx pgx.Tx) error {
		if err := createHistory(ctx, tx, a.name()); err != nil {
			return err
		}
		for _, step := range steps {
			if err := a.applyIn(ctx, tx, step); err != nil {
				return err
			}
			result.After = step.Version
		}
		return nil
	})
	if err != nil {
		return Result{}, err
	}
	a.logger.Info("schema created", zap.Int("version", result.After), zap.Duration("took", time.Since(began)))
	return result, nil
}

// createHistory creates the migration history table, and the schema unless an administrator already has.
func createHistory(ctx context.Context, tx pgx.Tx, name namespace.Name) error {
	hasSchema, _, err := look(ctx, tx)
	if err != nil {
		return err
	}
	if !hasSchema {
		if _, err := tx.Exec(ctx, sqlText("create_schema")); err != nil {
			return fmt.Errorf("create schema %s (grant CREATE on the database to this role, or create it beforehand: "+
				"CREATE SCHEMA %s AUTHORIZATION role): %w", name, name, err)
		}
	}
	if _, err := tx.Exec(ctx, sqlText("create_trail")); err != nil {
		return fmt.Errorf("create migration history: %w", err)
	}
	return nil
}

// applyIn runs and records a step in the transaction that creates the schema.
func (a *applier) applyIn(ctx context.Context, tx pgx.Tx, step Step) error {
	if step.RaisesFloor {
		if _, err := tx.Exec(ctx, sqlText("gate_raise"), step.Version); err != nil {
			return fmt.Errorf("raise floor to step %d: %w", step.Version, err)
		}
	}
	for _, statement := range step.Statements {
		if _, err := tx.Exec(ctx, statement.Text); err != nil {
			return &StatementError{File: step.File, Statement: statement, Err: err}
		}
	}
	_, err := tx.Exec(ctx, sqlText("record_step"), step.Scope, step.Version, step.Name, a.options.Build)
	if err != nil {
		return fmt.Errorf("record schema step %s: %w", step.File, err)
	}
	return nil
}
