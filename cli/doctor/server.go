package doctor

import (
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/health"
	"waggle/internal/lib/secreturl"
	"waggle/internal/storage/connshare"
	"waggle/pg"
)

// tooManyConnections is the SQLSTATE of a server that has none left.
const tooManyConnections = "53300"

// server judges whether the server can carry waggle, and whether it keeps what it has said it stored.
func server(f *Facts) []Finding {
	var out []Finding
	for _, err := range f.Unreachable {
		var refused *pgconn.PgError
		var connect *pgconn.ConnectError
		switch {
		case errors.As(err, &refused) && refused.Code == tooManyConnections:
			out = append(out, found("connections-used-up", "the database has no free connections: %s", refused.Message))
		case errors.As(err, &refused):
			out = append(out, found("database-unreachable", "the database rejected the connection: %s", refused.Message))
		case errors.As(err, new(*secreturl.MaskedError)): // its host and port may be a password
			out = append(out, found("database-unreachable", "the database is unreachable: %v", err))
		case errors.As(err, &connect) && f.served():
			out = append(out, found("not-looked-at", "the database at %s:%d is unreachable from this host, but brokers can reach it", connect.Config.Host, connect.Config.Port).
				with("Run this command on a broker's host."))
		case errors.As(err, &connect):
			// The driver repeats itself for each address that it tried; the last words are the reason.
			text := err.Error()
			out = append(out, found("database-unreachable", "the database at %s:%d is unreachable: %s", connect.Config.Host, connect.Config.Port,
				text[strings.LastIndex(text, ": ")+2:]))
		default:
			out = append(out, found("database-unreachable", "%v", err))
		}
	}
	for _, d := range f.Unfit {
		out = append(out, found("database-unfit", "waggle cannot use the database at %s: %s", d.Address, d.Reason).
			with("%s%s.", strings.ToUpper(d.Remedy[:1]), d.Remedy[1:]))
	}
	d := f.Database
	if d == nil || d.Server == nil {
		return out
	}
	for _, name := range d.Server.Off {
		switch name {
		case "synchronous_commit":
			const format = "%s is off: brokers override it, but a crash can lose an application's outbox rows"
			out = append(out, found("not-durable", format, name))
		case "fsync", "full_page_writes":
			out = append(out, found("not-durable", "%s is off: acknowledged messages may be lost if the server crashes", name))
		default:
			out = append(out, found("autovacuum-off", "%s is off: dead rows accumulate and performance degrades", name))
		}
	}
	if d.EncodingProblem != "" {
		finding := found("encoding-incomplete", "%s", d.EncodingProblem)
		out = append(out, finding.with("To move safely, %s.", d.EncodingRemedy))
	}
	var indexes int64
	for _, t := range d.Tables {
		indexes += t.Indexes
	}
	if indexes > d.Server.SharedBuffers {
		out = append(out, found("small-shared-buffers", "indexes use %s, but shared_buffers is %s", bytes(indexes), bytes(d.Server.SharedBuffers)))
	}
	return out
}

// served tells whether a broker works, which it could not without its database.
func (f *Facts) served() bool {
	return slices.ContainsFunc(f.Brokers, func(b BrokerFacts) bool { return b.Err == nil })
}

// access lists what the role lacks.
func access(f *Facts) []Finding {
	if f.Database == nil || len(f.Database.Rights) == 0 {
		return nil
	}
	lacking := f.Database.Rights
	more := ""
	if len(lacking) > 5 {
		lacking, more = lacking[:5], ", and more"
	}
	return []Finding{found("missing-rights", "the database role lacks privileges: %s%s", strings.Join(lacking, "; "), more)}
}

// termination reports a role that cannot release the locks of a frozen broker.
func termination(f *Facts) []Finding {
	if f.Database == nil || len(f.Database.Unstoppable) == 0 {
		return nil
	}
	return []Finding{found("cannot-terminate-sessions", "the database role cannot find or terminate the sessions of a frozen broker").
		with("As an administrator: %s", strings.Join(f.Database.Unstoppable, " "))}
}

// poolers finds transaction poolers. The leader's session needs a way past them.
func poolers(f *Facts) []Finding {
	var out []Finding
	if slices.Contains(f.Pooled, "direct-url") {
		out = append(out, found("direct-url-pooled", "--direct-url points to a transaction pooler: no broker can become leader"))
	}
	if slices.Contains(f.Pooled, "database-url") {
		out = append(out, found("database-url-pooled", "--database-url points to a transaction pooler"))
	}
	return out
}

// connections holds the brokers against the formula of the operations guide.
func connections(f *Facts) []Finding {
	if f.Database == nil || f.Database.Server == nil {
		return nil
	}
	s, brokers := f.Database.Server, len(f.live())
	pools := pg.Config{MaxConns: f.Pool, FlushConns: pg.FlushConnsFor(f.Lanes)}
	perBroker, usable := pools.PoolConns()+2, s.MaxConnections-s.Reserved
	var out []Finding
	if s.Connected*10 >= usable*9 {
		out = append(out, found("connections-nearly-used-up", "%d of %d connections are in use", s.Connected, usable))
	}
	if census := f.Database.census; census != nil && census.Dividing+census.Fixed > 0 {
		return append(out, sharedConnections(*census, s)...)
	}
	switch {
	case brokers == 0:
	case brokers*perBroker > usable:
		out = append(out, found("too-few-connections", "%s with --pool %d may open %d connections, but max_connections leaves %d available",
			health.Counted(brokers, "broker"), f.Pool, brokers*perBroker, usable).
			with("Set max_connections to %d or more, cap the brokers with --max-connections, or run fewer brokers.", (brokers+1)*perBroker+s.Reserved))
	case (brokers+1)*perBroker > usable:
		out = append(out, found("no-room-for-restart", "with one more broker, as in a rolling restart, the cluster may need %d connections, but max_connections leaves %d available",
			(brokers+1)*perBroker, usable).with("Set max_connections to %d or more.", (brokers+1)*perBroker+s.Reserved))
	}
	return out
}

// sharedConnections examines a cluster whose registry says how many connections the brokers need.
func sharedConnections(census connshare.Census, server *pg.ServerState) []Finding {
	needed := census.Needed()
	withAnother := needed + max(census.Largest, connshare.Minimum)
	available, required := census.Budget(), connshare.AllowedFor(withAnother)
	if census.Dividing == 0 { // the operator has decided what to leave to others
		available, required = census.Allowed, withAnother
	}

	limit := "the connection limit of the role or database"
	if census.Allowed == server.MaxConnections-server.Reserved {
		limit = "max_connections"
		required += server.Reserved
	}

	switch {
	case needed > available:
		finding := found("too-few-connections", "the brokers need %d connections, but %s leaves them %d",
			needed, limit, available)
		return []Finding{finding.with("Set %s to %d or more, run fewer brokers, or use a pooler.", limit, required)}
	case withAnother > available:
		finding := found("no-room-for-restart",
			"with one more broker, as in a rolling restart, the brokers need %d connections, but %s leaves them %d",
			withAnother, limit, available)
		return []Finding{finding.with("Set %s to %d or more.", limit, required)}
	default:
		return nil
	}
}
