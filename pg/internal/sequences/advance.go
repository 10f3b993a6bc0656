package sequences

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// BehindError says that sequences are behind, and that this role may not advance them.
type BehindError struct{ state *State }

// Reason names the sequences.
func (e *BehindError) Reason() string {
	return "sequences are behind the IDs in use, as after a move by logical replication, and this role may not " +
		"advance them (" + strings.Join(e.state.Behind(), ", ") + ")"
}

// Remedy contains the statement that advances them.
func (e *BehindError) Remedy() string {
	return "run `" + e.state.Command() + "` in this database as the owner of the tables"
}

func (e *BehindError) Error() string { return e.Reason() + "; " + e.Remedy() }

// Advance moves the sequences past the IDs in use if any is behind, and returns the state from before. It needs an idle
// connection, and may be repeated after any error. The error is a *BehindError if this role lacks the privilege.
func Advance(ctx context.Context, conn *pgx.Conn) (*State, error) {
	state, err := Inspect(ctx, conn)
	if err != nil || len(state.Behind()) == 0 {
		return state, err
	}
	if slices.ContainsFunc(state.readings, func(r reading) bool { return !r.MayUpdate }) {
		return nil, &BehindError{state}
	}

	err = transact(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, sql("lock")); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, state.Command())
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("advance sequences: %w", err)
	}
	return state, nil
}
