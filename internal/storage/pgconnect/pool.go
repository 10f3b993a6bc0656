package pgconnect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/storage/namespace"
)

const (
	// healthCheck is how often pgx closes connections that have reached their maximum age or idle time.
	healthCheck = 15 * time.Second
	// readOnlyLifetime is how long a read-only session is reused.
	readOnlyLifetime = time.Second
	readOnlySinceKey = "read-only since"
	closeTimeout     = time.Second
)

// ErrConfig means that the connection string, or a file it refers to, has become unusable since the pool was created.
var ErrConfig = errors.New("reload database url")

// Tracer observes the statements of a pool.
type Tracer interface {
	pgx.QueryTracer
	pgx.BatchTracer
}

// PoolConfig describes one pool of a Group. The functions are called for each new connection.
type PoolConfig struct {
	Size int32
	// Keep is how many idle connections stay open after a burst; at least one does.
	Keep         int32
	URL          func() string
	Configure    func(*pgx.ConnConfig)
	AfterConnect func(context.Context, *pgx.Conn) error
	Tracer       Tracer
	// Short says that requests hold a connection for a few round trips; see ready.go.
	Short bool
	// Admit, if set, is asked before a request gets a connection. False closes the connection, and an error fails the
	// request. With false alone, the request gets another connection.
	Admit func(context.Context, *pgx.Conn) (keep bool, err error)
	// DirectURL, if set, reaches the server past a pooler. It is used to tell a frozen server from a busy pooler.
	DirectURL func() string
	// Schema is what statements are rewritten for, whatever the URL names. The zero value rewrites nothing.
	Schema namespace.Name
}

// Pool is a pgx pool whose requests wait at a connection limit instead of failing.
type Pool struct {
	*pgxpool.Pool
	group  *Group
	config PoolConfig

	head     chan struct{} // held by the first waiting request; the others queue for it in order
	released chan struct{} // wakes that request
	starving atomic.Bool   // that request is taking over a slot
	blocked  atomic.Bool   // that request has seen no release for blockedAfter
	owes     atomic.Bool   // another pool needs the slot of the next connection released
	peak     atomic.Int32  // most connections in use at once since the last trim

	// waited and gaveUp are the results of LimitWaits.
	waited, gaveUp atomic.Int64

	keeper keeper

	// Only Group.trim uses these: the requests until its last call, and its calls since it trimmed this pool.
	requests  int64
	untrimmed int
}

func newPool(ctx context.Context, group *Group, config PoolConfig) (*Pool, error) {
	settings, err := parsePool(config.URL())
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	p := &Pool{group: group, config: config, head: make(chan struct{}, 1), released: make(chan struct{}, 1)}
	p.configure(settings.ConnConfig)
	settings.MaxConns, settings.MinConns, settings.MinIdleConns = config.Size, 0, 0
	settings.HealthCheckPeriod = healthCheck
	settings.ShouldPing = needsPing
	settings.BeforeConnect, settings.AfterConnect, settings.PrepareConn = p.beforeConnect, p.afterConnect, p.prepareConn
	if config.Short {
		p.keeper.grow, p.keeper.review = make(chan struct{}, 1), make(chan struct{}, 1)
		p.keeper.maxSharing = maxSharing
		// Connections that were opened together must not expire together.
		settings.MaxConnLifetimeJitter = cmp.Or(settings.MaxConnLifetimeJitter, settings.MaxConnLifetime/10)
	}
	if p.Pool, err = pgxpool.NewWithConfig(ctx, settings); err != nil {
		return nil, fmt.Errorf("open pool: %w", err)
	}
	return p, nil
}

func (p *Pool) configure(settings *pgx.ConnConfig) {
	p.config.Configure(settings)
	settings.Tracer = hooks{p.config.Tracer, p}
	settings.DialFunc = p.group.watchdog.watch(settings.DialFunc)
	useSchema(settings, p.config.Schema)
}

func (p *Pool) afterConnect(ctx context.Context, conn *pgx.Conn) error {
	began := time.Now()
	if p.config.AfterConnect != nil {
		if err := p.config.AfterConnect(ctx, conn); err != nil {
			return err
		}
	}
	p.keeper.setUpTime.Store(int64(time.Since(began)))
	p.keeper.hasCold.Store(true)
	p.group.watchdog.established(socketOf(conn))
	return nil
}

func (p *Pool) beforeConnect(ctx context.Context, settings *pgx.ConnConfig) error {
	if connecting, ok := ctx.Value(connectingKey{}).(func()); ok {
		connecting()
	}
	if err := p.group.admit(p); err != nil {
		return err
	}
	if ctx.Value(mayWaitKey{}) != nil && !p.starving.Load() && p.open() > 0 {
		return errInUse
	}

	current, err := Parse(p.config.URL())
	if err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	*settings = *current
	p.configure(settings)
	return nil
}

func (p *Pool) prepareConn(ctx context.Context, conn *pgx.Conn) (bool, error) {
	if keep := reusable(conn); !keep || p.config.Admit == nil {
		return keep, nil
	}
	return p.config.Admit(ctx, conn)
}

// reusable retires aborted connections and read-only sessions. A session keeps the defaults that its role and database
// had when it started, so only a new one sees that writes are allowed again.
func reusable(conn *pgx.Conn) bool {
	if socketOf(conn).aborted.Load() {
		return false
	}

	session := conn.PgConn()
	if session.ParameterStatus("default_transaction_read_only") != "on" {
		return true
	}
	since, seen := session.CustomData()[readOnlySinceKey].(time.Time)
	if !seen {
		session.CustomData()[readOnlySinceKey] = time.Now()
	}
	return !seen || time.Since(since) < readOnlyLifetime
}

// open counts established connections.
func (p *Pool) open() int32 {
	stat := p.Stat()
	return stat.AcquiredConns() + stat.IdleConns()
}

// closeIdle closes up to n idle connections, least recently used first, and reports whether there were any.
func (p *Pool) closeIdle(n int) bool {
	idle := p.AcquireAllIdle(context.Background())
	kept := max(len(idle)-n, 0)
	for _, conn := range slices.Backward(idle[:kept]) {
		conn.Release()
	}
	for _, conn := range idle[kept:] {
		Close(conn.Conn())
		conn.Release()
	}
	return len(idle) > 0
}

// Close ends a connection, and waits at most a second for the server.
func Close(conn *pgx.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = conn.Close(ctx) // the socket is closed in any case
}
