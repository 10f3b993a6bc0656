package schema

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/pg/internal/pgsettings"
)

// MinServer is the oldest server that waggle runs on, as server_version_num counts: PostgreSQL 15.
const MinServer = 150000

// UnfitError says that a reachable database cannot carry waggle, and what to do about it.
type UnfitError struct{ Reason, Remedy string }

func (e *UnfitError) Error() string {
	return "the database cannot be used: " + e.Reason + "; " + e.Remedy
}

// ErrStandby is the error of CheckServer for a server that follows another one. It may be promoted at any time.
var ErrStandby = &UnfitError{"it is a standby in recovery", "point the database url at the primary, or list all hosts with target_session_attrs=read-write"}

// CheckServer refuses servers that are too old, cannot write or have an unsupported setting, with an *UnfitError.
func CheckServer(ctx context.Context, q Querier) error {
	var version int
	var text string
	var inRecovery, readOnly bool
	if err := q.QueryRow(ctx, sqlText("check_server")).Scan(&version, &text, &inRecovery, &readOnly); err != nil {
		return fmt.Errorf("check server: %w", err)
	}
	switch {
	case version < MinServer:
		return &UnfitError{fmt.Sprintf("it is PostgreSQL %s and waggle needs 15 or newer", text), "upgrade the server"}
	case inRecovery:
		return ErrStandby
	case readOnly:
		return &UnfitError{"it is read-only for this role", "turn default_transaction_read_only off for the server, the database and the role"}
	}
	problem, err := pgsettings.Check(ctx, q)
	if problem.Fatal {
		return &UnfitError{problem.Reason, problem.Remedy}
	}
	return err
}

// Querier is what this package needs of a connection, a transaction or a pool.
type Querier interface {
	QueryRow(ctx context.Context, sql string, args ...any) pgx.Row
}
