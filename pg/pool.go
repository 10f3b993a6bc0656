package pg

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/retry"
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
}

// FlushConnsFor is how many connections a broker of so many lanes needs for its flushes.
func FlushConnsFor(lanes int) int { return lanes + 4 }

// PoolConns is how many connections the pools may open together: more than MaxConns where those are too few for all of them.
func (c Config) PoolConns() int {
	general, bundles := c.shares()
	return general + c.FlushConns + bundles + probeConns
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
	pool    *pgxpool.Pool
	flushes *pgxpool.Pool
	bundles *pgxpool.Pool
	probes  *pgxpool.Pool
	knows   Knows
	onMoved atomic.Pointer[func()]

	moving  sync.Mutex // held while a new history is told of; guards newest
	newest  server     // what the newest connection reached
	history atomic.Int64

	touched atomic.Int64 // the last row that Touch has written
	away    atomic.Int64 // since when no connection can be had, in Unix nanoseconds; zero while one can
}

const (
	// An idle connection is looked at this often, so that a restarted server is noticed without traffic.
	healthCheck = 15 * time.Second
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
	if config.DirectURL == "" {
		config.DirectURL = config.URL
	}
	if config.FlushConns == 0 {
		config.FlushConns = 4
	}
	d := &DB{config: config, knows: config.Knows}
	var err error
	general, bundles := config.shares()
	if d.pool, err = d.open(ctx, general, nil); err != nil {
		return nil, err
	}
	if d.flushes, err = d.open(ctx, config.FlushConns, prepareFlush); err != nil {
		d.pool.Close()
		return nil, err
	}
	if d.bundles, err = d.open(ctx, bundles, planLikeFlush); err != nil {
		d.flushes.Close()
		d.pool.Close()
		return nil, err
	}
	if d.probes, err = d.open(ctx, probeConns, planLikeFlush); err != nil {
		d.bundles.Close()
		d.flushes.Close()
		d.pool.Close()
		return nil, err
	}
	return d, nil
}

func (d *DB) open(ctx context.Context, conns int, prepare func(context.Context, *pgx.Conn) error) (*pgxpool.Pool, error) {
	settings, err := pgxpool.ParseConfig(d.config.URL)
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	settings.MaxConns = int32(conns)
	settings.HealthCheckPeriod = healthCheck
	schema.LimitConnect(&settings.ConnConfig.Config)
	settings.ConnConfig.Tracer = counter{}
	settings.ConnConfig.RuntimeParams["application_name"] = d.config.ApplicationName
	settings.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		err := d.ready(ctx, conn, prepare)
		if err != nil && conn.IsClosed() {
			return fmt.Errorf("%w: %w", errUnprepared, err)
		}
		return err
	}
	pool, err := pgxpool.NewWithConfig(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("open pool: %w", err)
	}
	return pool, nil
}

// History numbers the histories of the database that the pools have met: a failover, a restore and a crash each begin another one, which
// may lack what was there before. Zero is none.
type History int64

// recognise notices another history: what was cached of the last one is worth nothing, and connections that lead there are dead, or worse.
func (d *DB) recognise(ctx context.Context, conn *pgx.Conn) error {
	reached, _, err := askServer(ctx, conn, doubt{})
	if isStandby(err) {
		return schema.ErrStandby
	}
	if err != nil {
		return fmt.Errorf("read server identity: %w", err)
	}
	d.moving.Lock()
	defer d.moving.Unlock()
	reached.history = max(d.History(), 1)
	if before := d.newest; before.history != 0 && (before.Identity != reached.Identity || before.crashed(reached.life)) {
		reached.history++
		for _, pool := range []*pgxpool.Pool{d.pool, d.flushes, d.bundles, d.probes} {
			pool.Reset()
		}
		if moved := d.onMoved.Load(); moved != nil {
			(*moved)()
		}
	}
	conn.PgConn().CustomData()["server"] = reached
	d.newest = reached
	d.history.Store(int64(reached.history))
	return nil
}

// History is that of the server which the newest connection reached. What is cached after it was read belongs to it, or to a newer one;
// zero before the first connection.
func (d *DB) History() History { return History(d.history.Load()) }

// acquire takes a connection for a transaction that rests on what was learned from the given history, zero for any. One to another
// history is an error of class Contended: by the next try, the caches are those of the server that is there now.
func (d *DB) acquire(ctx context.Context, pool *pgxpool.Pool, history History) (*pgxpool.Conn, error) {
	conn, err := d.await(ctx, pool)
	if err != nil {
		return nil, fmt.Errorf("acquire connection: %w", err)
	}
	at := serverOf(conn.Conn()).history
	if history == 0 || at == history {
		return conn, nil
	}
	if at != d.History() { // the newer ones lead elsewhere
		_ = conn.Conn().Close(ctx)
	}
	conn.Release()
	return nil, fmt.Errorf("%w: the database server or its timeline changed", errRolledBack)
}

// await has patience with a server that is away.
func (d *DB) await(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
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
	if ctx.Err() != nil || !MayPass(err) {
		return false
	}
	d.away.CompareAndSwap(0, time.Now().UnixNano())
	if !d.HasPatience() {
		return false
	}
	return delays.Wait(ctx) == nil
}

// HasPatience tells whether calls wait for the server if it is away: not once it has been for longer than awayPatience.
func (d *DB) HasPatience() bool {
	since := d.away.Load()
	return since == 0 || time.Since(time.Unix(0, since)) <= awayPatience
}

// patient is a pool for what calls of clients read: it waits for a server that is away, and collect repeats what a broken connection ended.
type patient struct {
	db   *DB
	pool *pgxpool.Pool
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

// OnMoved registers what to do when a new connection reaches another history than the last one did.
func (d *DB) OnMoved(moved func()) { d.onMoved.Store(&moved) }

// Pool is the pool of everything that is not a flush.
func (d *DB) Pool() *pgxpool.Pool { return d.pool }

// Stats describe the pools, by the names that metrics give them.
func (d *DB) Stats() map[string]*pgxpool.Stat {
	return map[string]*pgxpool.Stat{"general": d.pool.Stat(), "flush": d.flushes.Stat(), "bundle": d.bundles.Stat(), "probe": d.probes.Stat()}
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

// BundleConns is how many connections serve bundles.
func (d *DB) BundleConns() int { return int(d.bundles.Config().MaxConns) }

// URL is where the pools connect to.
func (d *DB) URL() string { return d.config.URL }

// DirectURL reaches the server itself, past any pooler.
func (d *DB) DirectURL() string { return d.config.DirectURL }

// Close waits until every connection has been given back.
func (d *DB) Close() {
	d.away.Store(1) // long ago: nobody waits any more
	d.probes.Close()
	d.bundles.Close()
	d.flushes.Close()
	d.pool.Close()
}

// Connect opens one connection that belongs to no pool.
func Connect(ctx context.Context, url, applicationName string) (*pgx.Conn, error) {
	settings, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	schema.LimitConnect(&settings.Config)
	settings.Tracer = counter{}
	settings.RuntimeParams["application_name"] = applicationName
	conn, err := pgx.ConnectConfig(ctx, settings)
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	return conn, nil
}
