package pgsettings

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"weak"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var statementFiles embed.FS

var statements = sqlfs.MustLoad(statementFiles)

// sessionKey locates the *session in a connection's custom data.
const sessionKey = "pgsettings"

// session is the state of a connection.
type session struct {
	stream *stream
	// pooled says that transactions may run on different backends. Only then are the other fields used.
	pooled   bool
	settings []Setting
	fence    string
}

// sessionOf returns the zero session for a connection that was opened without Configure.
func sessionOf(conn *pgconn.PgConn) *session {
	if s, configured := conn.CustomData()[sessionKey].(*session); configured {
		return s
	}
	return &session{}
}

// streams maps a weak.Pointer[pgproto3.Frontend] to its *stream during login. The frontend is all that BuildFrontend and
// AfterConnect have in common. Wrapping the net.Conn instead would hide TLS from pgx and disable SCRAM channel binding.
var streams sync.Map

// Configure gives every connection made from config the baseline settings. It replaces BuildFrontend and AfterConnect.
// Call it before choosing a query mode. Batches in pgx.QueryExecModeExec bypass the frontend and get no preamble.
func Configure(config *pgx.ConnConfig) {
	// A URL may select these modes. The second needs the unnamed statement to outlive a transaction, and the preamble
	// replaces it. With the third, the statements of a direct connection would get no fence.
	switch config.DefaultQueryExecMode {
	case pgx.QueryExecModeExec, pgx.QueryExecModeDescribeExec, pgx.QueryExecModeSimpleProtocol:
		config.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
		config.DescriptionCacheCapacity = max(config.DescriptionCacheCapacity, descriptionCacheCapacity)
	}
	config.BuildFrontend = buildFrontend
	config.AfterConnect = start
}

// descriptionCacheCapacity is the pgx default.
const descriptionCacheCapacity = 512

func buildFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	s := &stream{r: r, w: w}
	frontend := pgproto3.NewFrontend(s, s)
	key := weak.Make(frontend)
	streams.Store(key, s)
	runtime.AddCleanup(frontend, func(key weak.Pointer[pgproto3.Frontend]) { streams.Delete(key) }, key) // for failed logins
	return frontend
}

func start(ctx context.Context, conn *pgconn.PgConn) error {
	found, ok := streams.LoadAndDelete(weak.Make(conn.Frontend()))
	if !ok {
		return errors.New("BuildFrontend was replaced after pgsettings.Configure")
	}
	results, err := conn.Exec(ctx, statements.Text("isolation")+";"+statements.Text("backend")).ReadAll()
	if err != nil {
		return fmt.Errorf("read backend process ID: %w", err)
	}
	pooled := lastValue(results) != strconv.FormatUint(uint64(conn.PID()), 10)
	conn.CustomData()[sessionKey] = &session{stream: found.(*stream), pooled: pooled}
	return Add(ctx, conn, baseline)
}

func lastValue(results []*pgconn.Result) string {
	var value string
	for _, result := range results {
		for _, row := range result.Rows {
			value = string(slices.Concat(row...))
		}
	}
	return value
}

// Add applies settings to all later transactions of conn, overriding earlier values. The connection must be idle.
func Add(ctx context.Context, conn *pgconn.PgConn, settings []Setting) error {
	s := sessionOf(conn)
	if !s.pooled {
		if err := conn.Exec(ctx, statements.Text("isolation")+";"+applySQL(settings, false)).Close(); err != nil {
			return fmt.Errorf("apply session settings: %w", err)
		}
		return nil
	}
	// Overridden values stay in the list: a running transaction_timeout timer restarts only after being set to zero.
	s.settings = append(s.settings, settings...)
	return s.usePreamble()
}

// usePreamble makes the transactions of a pooled session start with its settings and its fence.
func (s *session) usePreamble() error {
	queries := []string{applySQL(s.settings, true)}
	if s.fence != "" {
		queries = append(queries, s.fence)
	}

	p, err := newPreamble(statements.Text("isolation"), queries...)
	if err != nil {
		return err
	}
	s.stream.use(p)
	return nil
}

// fenceName is the name of a direct connection's prepared fence.
const fenceName = "transaction_fence"

// Fence makes all later transactions of conn start with a statement, at no round trip. If that fails, the request
// fails with its error and runs nothing. The connection must be idle, and opened with Configure.
func Fence(ctx context.Context, conn *pgconn.PgConn, statement string) error {
	s := sessionOf(conn)
	if s.pooled {
		s.fence = statement
		return s.usePreamble()
	}

	if _, err := conn.Prepare(ctx, fenceName, statement, nil); err != nil {
		return fmt.Errorf("prepare the transaction fence: %w", err)
	}
	p, err := preparedPreamble(fenceName)
	if err != nil {
		return err
	}
	s.stream.use(p)
	return nil
}

// BehindPooler reports whether the transactions of conn may run on different backends.
func BehindPooler(conn *pgconn.PgConn) bool { return sessionOf(conn).pooled }

// UseSession switches conn to session settings once it has proved to keep its backend, as behind a session pooler.
// A preamble would override the caller's own session settings and prevent CREATE INDEX CONCURRENTLY.
func UseSession(ctx context.Context, conn *pgconn.PgConn) error {
	s := sessionOf(conn)
	if !s.pooled {
		return nil
	}
	s.pooled = false
	s.stream.use(nil)
	return Add(ctx, conn, s.settings)
}

// applySQL inlines the settings, because a simple query takes no parameters.
func applySQL(settings []Setting, local bool) string {
	var names, values []string
	for _, s := range settings {
		if !local || !s.SessionOnly {
			names, values = append(names, s.Name), append(values, `"`+s.Value+`"`)
		}
	}
	array := func(items []string) string { return "'{" + strings.Join(items, ",") + "}'" }
	return strings.NewReplacer(":names", array(names), ":values", array(values), ":local", strconv.FormatBool(local)).
		Replace(statements.Text("apply"))
}
