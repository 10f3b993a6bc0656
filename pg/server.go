package pg

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/pg/internal/kafkaepoch"
	"waggle/pg/internal/lineage"
	"waggle/pg/schema"
)

// Identity tells servers and their timelines apart.
type Identity struct {
	System   string
	Timeline string
}

// server is where a connection leads, at a time of its life.
type server struct {
	Identity
	life
	// The rest is set for pooled connections.
	mark    lineage.Mark
	history History
}

// life changes in a crash, after which the timeline is the same, but ids of transactions that had left nothing on disk are given to
// others. A crash resets the statistics, and it restarts the server or leaves the place up to which the log was replayed. Each happens
// without a crash as well: somebody resets statistics, or restarts the server in good order.
type life struct{ statistics, start string }

func (l life) crashed(now life) bool { return l.statistics != now.statistics && l.start != now.start }

// epochIdentity describes the server in the terms of Kafka epochs.
func (s server) epochIdentity() kafkaepoch.Identity {
	identity := kafkaepoch.Identity{
		System: s.System, Timeline: s.Timeline, Statistics: s.statistics, Start: s.start, Copy: s.mark.Copy,
	}
	if strings.HasPrefix(s.Timeline, startTimeline) {
		identity.Timeline, identity.Start = "", s.Timeline
	}
	return identity
}

// serverOf is what a pooled connection reached when it was opened.
func serverOf(conn *pgx.Conn) server {
	s, _ := conn.PgConn().CustomData()["server"].(server)
	return s
}

// askServer returns where the connection leads now and what became of the transaction there, nil where that is too long ago or the server
// is another one. The zero doubt asks for no transaction.
func askServer(ctx context.Context, conn *pgx.Conn, in doubt) (s server, status *string, err error) {
	var asked *string
	if in.xid != 0 {
		text := strconv.FormatInt(in.xid, 10)
		asked = &text
	}
	err = conn.QueryRow(ctx, statement("identity"), pgx.QueryExecModeExec, asked, in.on.System).
		Scan(&s.System, &s.Timeline, &s.statistics, &s.start, &status)
	if !functionUnavailable(err) {
		return s, status, err
	}
	var standby bool
	err = conn.QueryRow(ctx, statement("identity_without_wal"), pgx.QueryExecModeExec, asked, in.on.System).
		Scan(&standby, &s.System, &s.Timeline, &s.statistics, &status)
	if err == nil && standby {
		return server{}, nil, schema.ErrStandby
	}
	// Without the replay position, every statistics reset has to count as a crash.
	s.start = s.statistics
	return s, status, err
}

// startTimeline prefixes the server's start time where that replaces the WAL timeline (identity_without_wal.sql).
const startTimeline = "started-"

// functionUnavailable reports whether the server refused to run a function. Standbys and some managed services refuse the WAL functions.
func functionUnavailable(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	// Not in prerequisite state, not supported, insufficient privilege, undefined function.
	return ok && slices.Contains([]string{"55000", "0A000", "42501", "42883"}, refused.Code)
}

func isStandby(err error) bool { return errors.Is(err, schema.ErrStandby) }

// neverGiven recognises the answer to the id of a transaction that the server has not begun yet: a crash or a failover has lost it.
func neverGiven(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "22023"
}
