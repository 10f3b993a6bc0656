package pg

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/storage/clocklimit"
)

// commitQuery returns the statement that commits a job transaction, or "" for the usual one. If the context has a
// clock limit, the check travels with the commit, so that row locks are not held for another round trip.
func commitQuery(ctx context.Context) string {
	limit, found := clocklimit.From(ctx)
	if !found {
		return ""
	}

	// Two statements in one message cannot have parameters.
	seconds := strconv.FormatInt(limit.Unix(), 10)
	return strings.ReplaceAll(statement("leader_clock_limit"), "$1", seconds) + ";\ncommit"
}

// clockLimitPassed reports whether the check of commitQuery refused a transaction.
func clockLimitPassed(err error) bool {
	refused, found := errors.AsType[*pgconn.PgError](err)
	return found && refused.Code == "22P02" && strings.Contains(refused.Message, "clock limit passed")
}
