package schema

import (
	"context"
	"fmt"
)

// Current returns the schema version of a database: the end of the unbroken run of applied steps, and zero when there is no
// waggle schema at all.
func Current(ctx context.Context, q Querier) (int, error) {
	_, hasTrail, err := look(ctx, q)
	if err != nil || !hasTrail {
		return 0, err
	}
	return readVersion(ctx, q)
}

// readVersion is Current for a database that has a migration history.
func readVersion(ctx context.Context, q Querier) (int, error) {
	var versions []int
	if err := q.QueryRow(ctx, sqlText("read_trail")).Scan(&versions); err != nil {
		return 0, fmt.Errorf("read migration history: %w", err)
	}
	return Unbroken(versions), nil
}

// ReadState reads what Check decides on. It looks at the floors only when there are some: a database that is too old may lack
// the table.
func ReadState(ctx context.Context, q Querier, build Build) (state State, err error) {
	if state.Current, err = Current(ctx, q); err != nil || state.Current < build.Needs {
		return state, err
	}
	if err := q.QueryRow(ctx, sqlText("gate_read"), build.RecordKnows).
		Scan(&state.SystemFloor, &state.RecordFloor, &state.QueuesAbove); err != nil {
		return state, fmt.Errorf("read gate: %w", err)
	}
	return state, nil
}

func look(ctx context.Context, q Querier) (hasSchema, hasTrail bool, err error) {
	if err := q.QueryRow(ctx, sqlText("look")).Scan(&hasSchema, &hasTrail); err != nil {
		return false, false, fmt.Errorf("check for schema: %w", err)
	}
	return hasSchema, hasTrail, nil
}
