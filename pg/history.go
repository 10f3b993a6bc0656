package pg

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/fault"
	"waggle/pg/internal/lineage"
	"waggle/pg/internal/pgsettings"
	"waggle/pg/internal/sequences"
	"waggle/pg/schema"
)

// History numbers the histories of the database that the pools have met. A failover, a restore and a restart each begin
// one, which may lack rows of the last one and give their IDs and offsets to others. So does a crash, once a new
// connection shows it. Zero is none.
//
// Every connection belongs to one history, and each of its transactions confirms that (pg/internal/lineage). Work that
// uses row IDs from a cache or from an earlier statement binds its context to their history (binding.go).
type History int64

// PastHistory is a history that is never the current one.
const PastHistory History = -1

// History is that of the newest connection. What is cached after it was read belongs to it, or to a newer one. It is
// zero before the first connection, and PastHistory while the function of OnMoved runs.
func (d *DB) History() History { return History(d.history.Load()) }

// IsCurrent reports whether what was read in a history may be cached. Call it under the lock of a cache that the
// function of OnMoved empties: then that either is still to happen, or the result is false. Zero is always current.
func (d *DB) IsCurrent(history History) bool {
	return history == 0 || history != PastHistory && history == d.History()
}

// OnMoved registers what to do when a new connection reaches another history than the last one did.
func (d *DB) OnMoved(moved func()) { d.onMoved.Store(&moved) }

// recognise ties a new connection to its history, and begins that if it is a new one.
func (d *DB) recognise(ctx context.Context, conn *pgx.Conn) error {
	mark, err := d.fence(ctx, conn)
	if err != nil {
		return err
	}

	reached, _, err := askServer(ctx, conn, doubt{}) // behind the fence, so both describe the same server
	if isStandby(err) {
		return schema.ErrStandby
	}
	if err != nil {
		return fmt.Errorf("read server identity: %w", err)
	}
	reached.mark = mark
	if err := d.confirmCluster(ctx, conn, reached); err != nil {
		return err
	}
	version, err := d.versionAfterMove(ctx, conn, reached)
	if err != nil {
		return err
	}

	d.moving.Lock()
	defer d.moving.Unlock()
	if d.newest.mark.Installed() && !mark.Installed() {
		return lineage.ErrRestoring
	}

	reached.history = max(d.newest.history, 1)
	if d.newest.mark.Installed() && !reached.continues(d.newest) {
		reached.history++
		d.leaveHistory()
		if version != 0 {
			d.version.Store(int64(version))
		}
	}
	conn.PgConn().CustomData()["server"] = reached
	d.newest = reached
	d.history.Store(int64(reached.history))
	return nil
}

// versionAfterMove returns the schema version of a new history, and otherwise zero. A restore can take migrations back
// and leave their tables, which nothing may use until the next heartbeat.
//
// A broker that has started refuses a history that is too old for this build. The error wraps a *schema.GateError,
// with which the next heartbeat ends the broker. A new start migrates the database.
func (d *DB) versionAfterMove(ctx context.Context, conn *pgx.Conn, reached server) (int, error) {
	known := d.newestServer()
	if !known.mark.Installed() || !reached.mark.Installed() || reached.continues(known) {
		return 0, nil
	}

	version, err := schema.Current(ctx, conn)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errUnprepared, err)
	}
	if hasJoined := d.cluster.Load() != nil; !hasJoined {
		return version, nil
	}

	build := schema.Releases[len(schema.Releases)-1].Build
	if err := schema.Check(build, schema.State{Current: version}); err != nil {
		return 0, fmt.Errorf("%w: %w", errUnprepared, err)
	}
	return version, nil
}

// NoteVersion records a schema version, unless the history has ended that was current before it was read.
func (d *DB) NoteVersion(before History, version int) {
	d.moving.Lock()
	defer d.moving.Unlock()
	if d.IsCurrent(before) {
		d.version.Store(int64(version))
	}
}

// confirmCluster keeps a history of another cluster from beginning, before anything is written to it.
func (d *DB) confirmCluster(ctx context.Context, conn *pgx.Conn, reached server) error {
	if !reached.mark.Installed() || reached.continues(d.newestServer()) {
		return nil
	}

	err := d.cluster.Load().Check(ctx, conn)
	if err != nil && d.ClusterError() == nil { // a restore may have yet to create the table or grant access to it
		return fmt.Errorf("%w: %w", errUnprepared, err)
	}
	return err
}

// fence reads the mark of a new connection, and makes its transactions confirm it. Until the schema is installed there
// is no mark, and admit lets each connection serve only one request.
func (d *DB) fence(ctx context.Context, conn *pgx.Conn) (lineage.Mark, error) {
	known := d.newestServer().mark
	mark, err := lineage.Read(ctx, conn)
	if mayNotWrite(err) && !known.Installed() { // the checks at startup explain what is wrong with the schema
		return lineage.Mark{}, nil
	}
	if err != nil {
		return mark, fmt.Errorf("read the schema's mark: %w", err)
	}
	if !mark.Installed() {
		return mark, nil
	}

	statement := mark.Fence(pgsettings.BehindPooler(conn.PgConn()))
	if err := pgsettings.Fence(ctx, conn.PgConn(), statement); err != nil {
		return mark, err
	}
	conn.PgConn().CustomData()[fencedKey] = true

	if known.Installed() && mark.Copy != known.Copy {
		return mark, lineage.CheckLoaded(ctx, conn, schema.TableNames())
	}
	return mark, nil
}

// Keys of a connection's custom data.
const (
	// fencedKey is set once the connection has a fence.
	fencedKey = "fenced"
	// usedKey is set once a connection without a fence has been given to a request.
	usedKey = "used"
)

func (d *DB) newestServer() server {
	d.moving.Lock()
	defer d.moving.Unlock()
	return d.newest
}

// continues reports whether s is known to have everything that could be read from the earlier server.
func (s server) continues(earlier server) bool {
	return s.mark == earlier.mark && s.Identity == earlier.Identity && !earlier.crashed(s.life)
}

// leaveHistory discards all connections and caches. It is called with moving held.
func (d *DB) leaveHistory() {
	d.history.Store(int64(PastHistory))
	close(d.historyOver)
	d.historyOver = make(chan struct{})
	d.resetPools()
	if moved := d.onMoved.Load(); moved != nil {
		(*moved)()
	}
}

// forgetLostWrites invalidates what clients may hold of writes that the database has lost: the IDs of rows, and the
// positions of Kafka members. It returns the number of groups that had members.
func forgetLostWrites(ctx context.Context, tx pgx.Tx) (groups int, err error) {
	if err := sequences.Skip(ctx, tx); err != nil {
		return 0, err
	}
	return evictAllKafkaMembers(ctx, tx)
}

func (d *DB) resetPools() {
	for _, pool := range d.group.Pools() {
		pool.Reset()
	}
}

const fenceFailed = "the database was restored, replaced or restarted while this connection was open"

// watchFence turns a failed fence into a lost connection. Callers already repeat what that has interrupted, and the
// connection that they get next recognises the new history.
func (d *DB) watchFence(settings *pgconn.Config) {
	staysOpen := settings.OnPgError
	settings.OnPgError = func(conn *pgconn.PgConn, err *pgconn.PgError) bool {
		if conn.CustomData()[fencedKey] == nil || !lineage.Changed(err) {
			return staysOpen(conn, err)
		}

		const connectionFailure = "08006"
		*err = pgconn.PgError{
			Severity: "FATAL", SeverityUnlocalized: "FATAL", Code: connectionFailure, Message: fenceFailed,
		}
		if reached, _ := conn.CustomData()["server"].(server); reached.history == d.History() {
			d.resetPools() // the other connections would fail one by one
		}
		return false
	}
}

// admit keeps a request from a connection of a past history, and from one of another history than its context's.
func (d *DB) admit(ctx context.Context, conn *pgx.Conn) (keep bool, err error) {
	if err := d.ClusterError(); err != nil {
		return true, err
	}

	reached := serverOf(conn)
	if reached.history != d.History() {
		return false, nil
	}
	if bound := HistoryOf(ctx); bound != 0 && bound != reached.history {
		return true, ErrHistoryChanged
	}
	if reached.mark.Installed() {
		return true, nil
	}

	data := conn.PgConn().CustomData()
	unused := data[usedKey] == nil
	data[usedKey] = true
	return unused, nil
}

// ErrHistoryChanged means that a statement was not sent, because its row IDs may be from before a failover, a restore
// or a restart. The request can be repeated from the start.
var ErrHistoryChanged = fault.Cause{
	Reason: fault.DatabaseUnreachable,
	Detail: "the database was restored, replaced or restarted during the request; retry it",
}

// HistoryEnded reports whether a statement did not run because its history is over: the error is ErrHistoryChanged, or
// comes from the fence of the first statement to notice.
func HistoryEnded(err error) bool {
	if refused, fromServer := errors.AsType[*pgconn.PgError](err); fromServer && refused.Message == fenceFailed {
		return true
	}
	return errors.Is(err, ErrHistoryChanged)
}
