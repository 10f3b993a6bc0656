package pg

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/fault"
	"waggle/pg/internal/identity"
	"waggle/pg/schema"
)

// CauseOf classifies a database error for clients. It returns the zero Cause for any other error.
func CauseOf(err error) fault.Cause {
	var server *pgconn.PgError
	var network *net.OpError
	var reason string
	switch {
	case errors.Is(err, ErrUnknownOutcome): // wraps the error that broke the connection
		reason = fault.OutcomeUnknown
	case errors.Is(err, ErrNotFinalized):
		return fault.Cause{Reason: fault.MigrationRequired, Detail: ErrNotFinalized.Error()}
	case errors.Is(err, ErrFloor):
		reason = fault.BrokerOutdated
	case errors.Is(err, schema.ErrStandby), errors.Is(err, pgconn.ErrReadOnlyConnection), errors.Is(err, pgconn.ErrStandbyConnection):
		reason = fault.DatabaseReadOnly
	case errors.As(err, &server):
		reason = serverReason(server, Unreachable(err))
		if reason == fault.DatabaseError {
			return fault.Cause{Reason: reason, Detail: "database error (SQLSTATE " + server.Code + "); see the broker log"}
		}
	case errors.Is(err, ErrHistoryChanged):
		return ErrHistoryChanged
	case errors.Is(err, identity.ErrOtherCluster):
		return identity.ErrOtherCluster
	case Unreachable(err):
		reason = fault.DatabaseUnreachable
	case errors.Is(err, context.DeadlineExceeded), pgconn.Timeout(err):
		reason = fault.DatabaseTimeout
	case errors.Is(err, errRolledBack), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, pgconn.ErrConnClosed), errors.As(err, &network):
		reason = fault.DatabaseUnreachable
	}
	return fault.Cause{Reason: reason}
}

// sqlstateReasons maps SQLSTATE codes and classes (PostgreSQL manual, appendix A). A code takes precedence over its class.
var sqlstateReasons = map[string]string{
	"08":    fault.DatabaseUnreachable,
	"25006": fault.DatabaseReadOnly,
	"25P03": fault.DatabaseTimeout,
	"25P04": fault.DatabaseTimeout,
	"28":    fault.DatabaseAuthentication,
	"40":    fault.Contention,
	"42501": fault.DatabasePermission,
	"53":    fault.Overloaded,
	"53100": fault.DatabaseDiskFull,
	"53300": fault.DatabaseConnectionLimit,
	"55P03": fault.Contention,
	"57":    fault.DatabaseUnreachable,
	"57014": fault.DatabaseTimeout,
}

func serverReason(err *pgconn.PgError, connecting bool) string {
	pooler := err.Code == "08P01" // PgBouncer uses this code for its own errors, and does not translate them
	switch {
	case err.SeverityUnlocalized == "PANIC" && !connecting: // the commit record may have reached the disk
		return fault.OutcomeUnknown
	case pooler && strings.Contains(err.Message, "authentication failed"):
		return fault.DatabaseAuthentication
	case pooler && (strings.Contains(err.Message, "no more connections") || strings.Contains(err.Message, "query_wait_timeout")):
		return fault.DatabaseConnectionLimit
	}
	for _, key := range []string{err.Code, err.Code[:min(2, len(err.Code))]} {
		if reason, ok := sqlstateReasons[key]; ok {
			return reason
		}
	}
	if connecting {
		return fault.DatabaseUnreachable
	}
	return fault.DatabaseError
}
