package pg

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/pgconnect"
	"waggle/pg/internal/pgsettings"
	"waggle/pg/internal/sequences"
	"waggle/pg/schema"
)

// Examination is one connection on which somebody from outside looks at a database and changes nothing. It prepares no
// statements, so that it works behind a pooler too. Calls come one at a time. What the server refuses leaves the others as they
// are; a context that ends in the middle ends the connection.
type Examination struct{ conn *pgx.Conn }

// OpenExamination connects to url.
func OpenExamination(ctx context.Context, url string) (*Examination, error) {
	settings, err := pgconnect.Parse(url)
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	schema.LimitConnect(&settings.Config)
	pgsettings.Configure(settings)
	settings.DefaultQueryExecMode = pgx.QueryExecModeExec
	settings.RuntimeParams["application_name"] = "waggle doctor"
	conn, err := pgconnect.Connect(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return &Examination{conn}, nil
}

// Close ends the connection.
func (e *Examination) Close() { pgconnect.Close(e.conn) }

// Queries returns the connection, for the statements of other packages.
func (e *Examination) Queries() Querier { return e.conn }

// Address is where the server was reached.
func (e *Examination) Address() string { return e.conn.PgConn().Conn().RemoteAddr().String() }

// CheckServer is a *schema.UnfitError for a server that cannot carry waggle.
func (e *Examination) CheckServer(ctx context.Context) error { return checkServer(ctx, e.conn) }

// Settle keeps the session from waiting long for a lock. The error is a *schema.PoolerError behind a transaction pooler,
// which would give the setting to others: nothing is set there.
func (e *Examination) Settle(ctx context.Context) error {
	if err := schema.ProvePrivate(ctx, e.conn); err != nil {
		return err
	}
	_, err := e.conn.Exec(ctx, statement("session_settings"), []string{"lock_timeout"}, []string{"1s"})
	return err
}

// SequencesBehind names the sequences that would issue IDs in use, and returns the statement that advances them.
func (e *Examination) SequencesBehind(ctx context.Context) (names []string, repair string, err error) {
	state, err := sequences.Inspect(ctx, e.conn)
	if err != nil || len(state.Behind()) == 0 {
		return nil, "", err
	}
	return state.Behind(), state.Command(), nil
}

// ServerState is what a server is set to and how much of it is in use.
type ServerState struct {
	Clock   time.Time
	Version string
	// Off are settings that have to be on and are not.
	Off []string
	// Reserved of MaxConnections are not for brokers. Connected are in use.
	MaxConnections int
	Reserved       int
	Connected      int
	// SharedBuffers is in bytes.
	SharedBuffers int64
}

// Server describes the server.
func (e *Examination) Server(ctx context.Context) (s ServerState, err error) {
	return one(ctx, e.conn, "examine_server", pgx.RowToStructByPos[ServerState])
}

// Holder keeps dead rows from being cleaned up: a session with an old snapshot, a prepared transaction or a replication slot.
type Holder struct {
	// Kind is session, prepared or slot.
	Kind string
	PID  int32
	Role string
	// Name is the application of a session, else that of the thing itself.
	Name  string
	State string
	// Seconds is how old its transaction is, 0 where that is not known; Transactions is how many have begun since.
	Seconds      float64
	Transactions int64
}

// Holders returns the worst holders, the oldest first.
func (e *Examination) Holders(ctx context.Context) ([]Holder, error) {
	return collect(ctx, e.conn, "examine_holders", pgx.RowToStructByPos[Holder])
}

// WALSlot is a replication slot that keeps more of the log than max_wal_size.
type WALSlot struct {
	Name   string
	Active bool
	// Bytes is how much of the log the server must not remove.
	Bytes int64
}

// WALSlots returns them, the worst first.
func (e *Examination) WALSlots(ctx context.Context) ([]WALSlot, error) {
	return collect(ctx, e.conn, "examine_slots", pgx.RowToStructByPos[WALSlot])
}

// TableLock keeps brokers from writing to a table.
type TableLock struct {
	PID         int32
	Role        string
	Application string
	State       string
	Table       string
	Mode        string
	// Waits says that the lock is not granted yet.
	Waits bool
	// Seconds is how old the holder's transaction is, 0 where that is hidden.
	Seconds float64
}

// Locks returns the locks that are in the way of brokers, the oldest first.
func (e *Examination) Locks(ctx context.Context) ([]TableLock, error) {
	return collect(ctx, e.conn, "examine_locks", pgx.RowToStructByPos[TableLock])
}

// Hidden counts the sessions that do not show this role what they do.
func (e *Examination) Hidden(ctx context.Context) (int, error) {
	return one(ctx, e.conn, "examine_hidden", pgx.RowTo[int])
}

// TableState is what the statistics say of a table.
type TableState struct {
	Name string
	// Indexes is the size of all of them, in bytes.
	Indexes int64
	Live    int64
	Dead    int64
	Updates int64
	// HOT of the updates wrote no index.
	HOT int64
	// Unvacuumed says that autovacuum is off for the table.
	Unvacuumed bool
}

// Tables describes waggle's tables.
func (e *Examination) Tables(ctx context.Context) ([]TableState, error) {
	return collect(ctx, e.conn, "examine_tables", pgx.RowToStructByPos[TableState])
}

// MissingRights lists what brokers of this role need and may not.
func (e *Examination) MissingRights(ctx context.Context) ([]string, error) {
	return collect(ctx, e.conn, "examine_rights", pgx.RowTo[string])
}

// UnstoppableRemedies returns what must change before this role can terminate the sessions of a frozen broker.
func (e *Examination) UnstoppableRemedies(ctx context.Context) ([]string, error) {
	return collect(ctx, e.conn, "examine_unstoppable", pgx.RowTo[string])
}

// Encoding explains why the session cannot store all Unicode text. The reason is empty if it can.
func (e *Examination) Encoding(ctx context.Context) (reason, remedy string, err error) {
	problem, err := pgsettings.Check(ctx, e.conn)
	return problem.Reason, pgconnect.SchemaOf(e.conn).SQL(problem.Remedy), err
}

// LockHolder is a session that holds the leader lock. Names of other roles' sessions may be hidden.
type LockHolder struct {
	PID         int32
	Role        string
	Application string
}

// LeaderState is who leads by the table, and who holds the lock. Name is empty and SeenAgo means nothing while nobody leads.
type LeaderState struct {
	Name    string
	PID     int32
	Leads   bool
	SeenAgo time.Duration
	Holders []LockHolder
	// ClusterID is that of the installation, or zero before a broker has started on it.
	ClusterID uuid.UUID
}

// Leader compares the leader's row with its lock.
func (e *Examination) Leader(ctx context.Context) (LeaderState, error) {
	var clusterID uuid.UUID
	state, err := one(ctx, e.conn, "examine_leader", func(row pgx.CollectableRow) (l LeaderState, err error) {
		var seconds float64
		err = row.Scan((*[16]byte)(&clusterID), &l.Name, &l.PID, &l.Leads, &seconds)
		l.SeenAgo = time.Duration(seconds * float64(time.Second))
		return l, err
	})
	if err != nil {
		return state, err
	}
	state.ClusterID = clusterID
	_, instance := LeaderLockKey(clusterID)
	state.Holders, err = collect(ctx, e.conn, "leader_holder", pgx.RowToStructByPos[LockHolder], unsigned(leaderLockClass), unsigned(instance))
	return state, err
}

// UnreadQueue is a queue that grows while nobody asks for its messages.
type UnreadQueue struct {
	Tenant  string
	Name    string
	Pushed  int64
	Pending int64
}

// Unread returns queues that nobody has asked for a message for that long although they were pushed to all the time.
func (e *Examination) Unread(ctx context.Context, within time.Duration, limit int) ([]UnreadQueue, error) {
	return collect(ctx, e.conn, "examine_queues", pgx.RowToStructByPos[UnreadQueue], within.Seconds(), limit)
}

// Lag returns the groups that are furthest behind.
func (e *Examination) Lag(ctx context.Context, limit int) ([]GroupLag, error) {
	lags, _, err := measureLag(ctx, e.conn, nil, limit)
	if err != nil {
		return nil, err
	}

	replays, err := pendingReplays(ctx, e.conn, PendingReplayFilter{})
	return withReplayLag(lags, replays, limit), err
}

// Speed is the median time of a trip to the server, and of a small transaction that reaches its disk.
type Speed struct {
	Trip   time.Duration
	Commit time.Duration
}

const (
	speedRounds = 50
	// speedLimit bounds each of the two measurements, for slow disks and far servers.
	speedLimit = time.Second
)

// Speed measures, for two seconds at most.
func (e *Examination) Speed(ctx context.Context) (s Speed, err error) {
	if s.Trip, err = e.median(ctx, "examine_trip"); err != nil {
		return s, err
	}
	s.Commit, err = e.median(ctx, "examine_commit")
	return s, err
}

func (e *Examination) median(ctx context.Context, name statementName) (time.Duration, error) {
	var times []time.Duration
	for began := time.Now(); len(times) < speedRounds && (len(times) < 3 || time.Since(began) < speedLimit); {
		start := time.Now()
		if _, err := e.conn.Exec(ctx, statement(name)); err != nil {
			return 0, fmt.Errorf("%s: %w", strings.ReplaceAll(string(name), "_", " "), err)
		}
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

// one runs a statement that returns one row.
func one[T any](
	ctx context.Context, db Querier, name statementName, scan func(pgx.CollectableRow) (T, error),
) (T, error) {
	rows, err := collect(ctx, db, name, scan)
	if err == nil && len(rows) != 1 {
		err = fmt.Errorf("%s: got %d rows, expected one", name, len(rows))
	}
	if err != nil {
		var none T
		return none, err
	}
	return rows[0], nil
}
