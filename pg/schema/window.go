package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
)

// CodeOutsideWindow is the code of a start that would lock out a live broker.
const CodeOutsideWindow = "WG0028"

// Window returns the releases that can share a cluster with this build, oldest first. The last one is this build.
func Window() []Release {
	return slices.DeleteFunc(slices.Clone(Releases), func(r Release) bool { return r.Knows < BuildNeeds })
}

// markRequired marks the steps up to BuildNeeds. The last of them raises the floor, whatever its file says, because
// this build has no code for the releases that lack it.
func markRequired(steps []Step) {
	for i := range steps {
		step := &steps[i]
		if step.Scope != System || step.Version > BuildNeeds {
			continue
		}
		step.Required = true
		step.RaisesFloor = step.RaisesFloor || step.Version == BuildNeeds
	}
}

func isRequired(step Step) bool { return step.Required }

// checkWindow returns an error that wraps a *BlockedError if a broker of a release before the window is live.
func checkWindow(ctx context.Context, q rowsQuerier) error {
	err := blockedBy(ctx, q, BuildNeeds)
	blocked, ok := errors.AsType[*BlockedError](err)
	if !ok {
		return err
	}

	window := Window()
	blocked.What = "locking out the releases before " + window[0].Version
	previous := window[len(window)-2].Version
	return fmt.Errorf("%s %w; stop them, or first upgrade them to %s", CodeOutsideWindow, blocked, previous)
}

// beforeWindow refuses a downgrade to a step before BuildNeeds.
func beforeWindow() *RefusedError {
	const format = "this build reverts the schema only to step %d, which is that of release %s; " +
		"to go further back, roll back to that release, and continue with its `waggle migrate down`"
	return &RefusedError{Text: fmt.Sprintf(format, BuildNeeds, Window()[0].Version)}
}

// Beginner is a connection or a pool.
type Beginner interface {
	Begin(ctx context.Context) (pgx.Tx, error)
}

// LockOutEarlier raises the floor to BuildNeeds on a database that has that step. Releases in the window have applied
// it without doing so. It needs neither DDL privileges nor a direct connection.
//
// While an earlier broker is live, it changes nothing, and the error wraps a *BlockedError. One that registers at the
// same moment is fenced at its next write.
func LockOutEarlier(ctx context.Context, db Beginner) error {
	return pgx.BeginFunc(ctx, db, func(tx pgx.Tx) error {
		raised, err := tx.Exec(ctx, sqlText("gate_require"), BuildNeeds)
		if err != nil {
			return fmt.Errorf("raise floor to step %d: %w", BuildNeeds, err)
		}
		if raised.RowsAffected() == 0 {
			return nil
		}
		return checkWindow(ctx, tx)
	})
}
