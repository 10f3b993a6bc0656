package pg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
	"go.uber.org/zap"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/connshare"
	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
	"waggle/pg/internal/identity"
	"waggle/pg/internal/kafkaepoch"
	"waggle/pg/internal/pgsettings"
	"waggle/pg/internal/sequences"
	"waggle/pg/schema"
)

// Config says how to reach the database. DirectURL must not pass a transaction pooler; empty means URL.
type Config struct {
	URL             string
	DirectURL       string
	ApplicationName string
	// MaxConns bounds all connections of the broker but its leader session; FlushConns of them serve lanes alone.
	MaxConns   int
	FlushConns int
	Knows      Knows
	// ConnectionCap is a hard limit on the pools and sessions together: zero for none, or at least 5.
	ConnectionCap int
	// URLSource, if set, replaces URL and DirectURL.
	URLSource URLSource
	// Schema is the PostgreSQL schema of the installation. The default is "waggle".
	Schema string
	// Logger is told when Kafka group members are evicted after a failover. The default discards that.
	Logger *zap.Logger
	// Passive is for programs that only read: new connections advance no sequence and begin no Kafka epoch.
	Passive bool
}

// URLSource provides connection URLs that can change. It is called for every new connection, possibly concurrently.
type URLSource interface {
	URLs() (url, directURL string)
}

func (c Config) urls() (url, directURL string) {
	if c.URLSource != nil {
		return c.URLSource.URLs()
	}
	return c.URL, c.DirectURL
}

// schemaName returns Schema, or else the schema that the URL carries.
func (c Config) schemaName() (namespace.Name, error) {
	name, err := namespace.Parse(c.Schema)
	if err != nil {
		return name, fmt.Errorf("schema %q %w", c.Schema, err)
	}

	url, _ := c.urls()
	return pgconnect.SchemaIn(name.InURL(url))
}

// FlushConnsFor is how many connections a broker of so many lanes needs for its flushes.
func FlushConnsFor(lanes int) int { return lanes + 4 }

// PoolConns is how many connections the pools may open together: more than MaxConns where those are too few for all of them.
func (c Config) PoolConns() int {
	general, bundles := c.shares()
	total := general + c.FlushConns + bundles + probeConns
	return min(total, cmp.Or(c.poolCap(), total))
}

// shares are the connections that flushes and probes leave to the other pools.
func (c Config) shares() (general, bundles int) {
	bundles = max(c.MaxConns/bundleShare, 1)
	return max(c.MaxConns-c.FlushConns-bundles-probeConns, 4), bundles
}

// Knows is what a build understands: the fence of every writing transaction compares it with the floors.
type Knows struct {
	System int
	Record int
}

// DB is a broker's pools on its database: one for flushes, one for bundles, one for probes of few keys in large tables, one for
// everything else. It is safe for concurrent use.
type DB struct {
	config  Config
	schema  namespace.Name
	group   *pgconnect.Group
	pool    *pgconnect.Pool
	flushes *pgconnect.Pool
	bundles *pgconnect.Pool
	probes  *pgconnect.Pool
	knows   Knows
	onMoved atomic.Pointer[func()]
	cluster atomic.Pointer[identity.Guard] // nil before JoinCluster

	moving      sync.Mutex    // held while a new history is told of; guards newest and historyOver
	newest      server        // what the newest connection reached
	historyOver chan struct{} // closed when the current history ends
	history     atomic.Int64
	epochs      *kafkaepoch.Keeper

	sequences *sequences.Keeper

	writers writerTracker
	replays *replayBounds

	// version is the schema version as last read, or 0.
	version atomic.Int64

	touched atomic.Int64 // the last row that Touch has written
	away    atomic.Int64 // since when no connection can be had, in Unix nanoseconds; zero while one can
	// impatient is set by ShortenOutageWaits.
	impatient atomic.Bool
	// keepsReady is set by KeepReady, and expectsJobs by ExpectJobs after that.
	keepsReady, expectsJobs atomic.Bool
}

const (
	// generalIdleConns stay open without traffic, because heartbeats and jobs overlap.
	generalIdleConns = 2
	// bundleShare is the part of all connections, one in so many, that serves bundles.
	bundleShare = 5
	// awayPatience is for how long transactions wait for a server that is restarted, or replaced by another. Once it has been away for longer,
	// they fail at once.
	awayPatience = 10 * time.Second
	// probeConns serve the looks at the log and the search for partitions; three of them at most are busy with the reading of windows and of
	// ready sets.
	probeConns = 4
)

// reconnectRetry spaces connection attempts while the server is unavailable.
var reconnectRetry = retry.Policy{Initial: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// Open builds the pools. It does not wait for the database: the first query does.
func Open(ctx context.Context, config Config) (*DB, error) {
	if config.ConnectionCap != 0 && config.ConnectionCap < connshare.Minimum {
		return nil, fmt.Errorf("connection cap %d must be 0 or at least %d", config.ConnectionCap, connshare.Minimum)
	}
	if config.FlushConns == 0 {
		config.FlushConns = 4
	}
	name, err := config.schemaName()
	if err != nil {
		return nil, err
	}
	d := &DB{config: config, schema: name, knows: config.Knows, historyOver: make(chan struct{})}
	d.epochs = kafkaepoch.New(kafkaepoch.Config{
		Gate:   d.passGate,
		Evict:  forgetLostWrites,
		Logger: cmp.Or(config.Logger, zap.NewNop()),
	})
	d.sequences = sequences.NewKeeper(cmp.Or(config.Logger, zap.NewNop()))
	d.replays = &replayBounds{}
	generalConns, bundleConns := config.shares()
	general := d.poolConfig(generalConns, planGenerally)
	general.Keep = generalIdleConns
	flushes := d.poolConfig(config.FlushConns, prepareFlush)
	bundles := d.poolConfig(bundleConns, planLikeFlush)
	probes := d.poolConfig(probeConns, planLikeFlush)
	flushes.Short, bundles.Short, probes.Short = true, true, true
	group, err := pgconnect.NewGroup(ctx, config.poolCap(), general, flushes, bundles, probes)
	if err != nil {
		return nil, err
	}
	pools := group.Pools()
	d.group, d.pool, d.flushes, d.bundles, d.probes = group, pools[0], pools[1], pools[2], pools[3]
	return d, nil
}

func (d *DB) poolConfig(conns int, prepare func(context.Context, *pgx.Conn) error) pgconnect.PoolConfig {
	return pgconnect.PoolConfig{
		Size: int32(conns), URL: d.URL, DirectURL: d.DirectURL, Tracer: counter{}, Schema: d.schema, Admit: d.admit,
		Configure: func(settings *pgx.ConnConfig) {
			schema.LimitConnect(&settings.Config)
			pgsettings.Configure(settings)
			d.watchFence(&settings.Config)
			settings.RuntimeParams["application_name"] = d.config.ApplicationName
		},
		AfterConnect: func(ctx context.Context, conn *pgx.Conn) error {
			err := d.ready(ctx, conn, prepare)
			if err != nil && conn.IsClosed() {
				return fmt.Errorf("%w: %w", errUnprepared, err)
			}
			return err
		},
	}
}

// enterEpoch precedes the use of a new connection. A connection that may not write is usable without an epoch: it is
// needed to report the reason, and for reads. ConfirmServer makes up for that.
func (d *DB) enterEpoch(ctx context.Context, conn *pgx.Conn) error {
	if !serverOf(conn).mark.Installed() {
		return nil
	}

	err := d.epochs.Enter(ctx, conn, serverOf(conn).epochIdentity())
	if err == nil || mayNotWrite(err) {
		return nil
	}
	return fmt.Errorf("%w: %w", errUnprepared, err)
}

// ConfirmServer returns once Kafka groups have no members from before the last failover, restore or crash. New
// connections see to that, so it usually sends nothing. It has work after the database was migrated at start-up, and
// after it has refused writes.
func (d *DB) ConfirmServer(ctx context.Context) error {
	if d.epochs.Entered(d.newestServer().epochIdentity()) {
		return nil
	}

	conn, err := d.acquire(ctx, d.pool, 0)
	if err != nil {
		return err
	}
	defer conn.Release()

	return d.epochs.Enter(ctx, conn.Conn(), serverOf(conn.Conn()).epochIdentity())
}

// passGate fails a transaction if this build is too old for the database.
func (d *DB) passGate(ctx context.Context, tx pgx.Tx) error {
	_, err := tx.Exec(ctx, statement("flush_gate"), pgx.QueryExecModeExec, d.knows.System, d.knows.Record, 0)
	return err
}

// mayNotWrite recognizes a read-only session, a build that is too old, a missing privilege and a damaged schema.
func mayNotWrite(err error) bool {
	refused, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (refused.Code == "25006" || refused.Code[:2] == "42" || floorRaised(err))
}

// acquire takes a connection for a transaction that rests on what was learned from the given history, zero for any. One to another
// history is an error of class Contended: by the next try, the caches are those of the server that is there now.
func (d *DB) acquire(ctx context.Context, pool *pgconnect.Pool, history History) (*pgxpool.Conn, error) {
	conn, err := d.await(ctx, pool)
	if err != nil {
		return nil, fmt.Errorf("acquire connection: %w", err)
	}
	at := serverOf(conn.Conn()).history
	if history == 0 || at == history {
		return conn, nil
	}
	conn.Release()
	return nil, fmt.Errorf("%w: the database server or its timeline changed", errRolledBack)
}

// await has patience with a server that is away.
func (d *DB) await(ctx context.Context, pool *pgconnect.Pool) (*pgxpool.Conn, error) {
	delays := reconnectRetry.Start()
	for {
		conn, err := pool.Acquire(ctx)
		if err == nil {
			d.away.Store(0)
			return conn, nil
		}
		if !d.outlast(ctx, err, &delays) {
			return nil, err
		}
	}
}

// outlast waits for a moment after no connection could be had, and tells whether to try again: not when the server has been away for
// longer than awayPatience, or when waiting would not help.
func (d *DB) outlast(ctx context.Context, err error, delays *retry.Backoff) bool {
	if ctx.Err() != nil || !MayPass(err) || errors.Is(err, pgconnect.ErrExhausted) ||
		errors.Is(err, ErrHistoryChanged) {
		return false
	}
	d.noteAway()
	if !d.HasPatience() || failsFast(ctx) && d.Down() {
		return false
	}
	return delays.Wait(ctx) == nil
}

// patient is a pool for what calls of clients read: it waits for a server that is away, and collect repeats what a broken connection ended.
type patient struct {
	db   *DB
	pool *pgconnect.Pool
}

func (p patient) Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error) {
	delays := reconnectRetry.Start()
	for {
		rows, err := p.pool.Query(ctx, sql, args...)
		if err == nil {
			p.db.away.Store(0)
			return rows, nil
		}
		if !Unreachable(err) || !p.db.outlast(ctx, err, &delays) {
			return rows, err
		}
	}
}

// Pool is the pool of everything that is not a flush.
// At a connection limit its requests fail; those of General wait.
func (d *DB) Pool() *pgxpool.Pool { return d.pool.Pool }

// Queries runs statements on a pool.
type Queries interface {
	runner
	Begin(context.Context) (pgx.Tx, error)
	BeginTx(context.Context, pgx.TxOptions) (pgx.Tx, error)
	Ping(context.Context) error
}

// General is Pool for requests that should wait at a connection limit.
func (d *DB) General() Queries { return d.pool }

// Stats describe the pools, by the names that metrics give them.
func (d *DB) Stats() map[string]*pgxpool.Stat {
	stats := map[string]*pgxpool.Stat{}
	for name, pool := range d.poolsByName() {
		stats[name] = pool.Stat()
	}
	return stats
}

func (d *DB) poolsByName() map[string]*pgconnect.Pool {
	return map[string]*pgconnect.Pool{"general": d.pool, "flush": d.flushes, "bundle": d.bundles, "probe": d.probes}
}

// Conns is how many connections the pools have open, and how many of them are idle.
func (d *DB) Conns() (open, idle int64) {
	for _, s := range d.Stats() {
		open, idle = open+int64(s.TotalConns()), idle+int64(s.IdleConns())
	}
	return open, idle
}

// FlushConns is how many connections serve flushes.
func (d *DB) FlushConns() int { return d.config.FlushConns }

// Capped reports whether a connection cap or a small share keeps the pools from opening all their connections.
func (d *DB) Capped() bool { return d.group.Scarce() }

// BundleConns is how many connections serve bundles.
func (d *DB) BundleConns() int { return int(d.bundles.Config().MaxConns) }

// Schema returns the PostgreSQL schema of the installation. Statements name it as waggle and are rewritten when sent.
func (d *DB) Schema() namespace.Name { return d.schema }

// URL is where the pools connect to. Like DirectURL, it carries the schema unless that is the default.
func (d *DB) URL() string {
	url, _ := d.config.urls()
	return d.schema.InURL(url)
}

// DirectURL reaches the server itself, past any pooler.
func (d *DB) DirectURL() string {
	url, direct := d.config.urls()
	return d.schema.InURL(cmp.Or(direct, url))
}

// Close waits until every connection has been given back.
func (d *DB) Close() {
	d.away.Store(1) // long ago: nobody waits any more
	d.group.Close()
}

// Connect opens one connection that belongs to no pool.
func Connect(ctx context.Context, url, applicationName string) (*pgx.Conn, error) {
	settings, err := pgconnect.Parse(url)
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	schema.LimitConnect(&settings.Config)
	pgsettings.Configure(settings)
	settings.Tracer = counter{}
	settings.RuntimeParams["application_name"] = applicationName
	conn, err := pgconnect.Connect(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return conn, nil
}

// LocalAddress is this end of a connection to the database: where somebody who reaches the database from another
// machine may reach us. It is the zero address for a Unix socket.
func (d *DB) LocalAddress(ctx context.Context) (netip.Addr, error) {
	conn, err := d.pool.Acquire(ctx)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("acquire connection: %w", err)
	}
	defer conn.Release()
	tcp, ok := conn.Conn().PgConn().Conn().LocalAddr().(*net.TCPAddr)
	if !ok {
		return netip.Addr{}, nil
	}
	return tcp.AddrPort().Addr().Unmap(), nil
}
