package schema

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
	"waggle/pg/internal/pgsettings"
)

// Product is the first half of every two-integer advisory lock key that waggle takes ("wagg").
const Product int32 = 0x77616767

// LockKey is the second half for the apply in the default schema.
func LockKey() int32 { return namespace.Name{}.LockKey("") }

// Options of an apply.
type Options struct {
	// Build is recorded in the trail.
	Build  string
	Logger *zap.Logger
	// LockPatience bounds the wait for another apply. Default two minutes.
	LockPatience time.Duration
	// StatementPatience bounds the tries of all statements together. Default three minutes.
	StatementPatience time.Duration
	// Steps replace those of this build, for tests.
	Steps []Step

	gatePatience time.Duration
}

func (o *Options) fill() {
	if o.Logger == nil {
		o.Logger = zap.NewNop()
	}
	if o.LockPatience == 0 {
		o.LockPatience = 2 * time.Minute
	}
	if o.StatementPatience == 0 {
		o.StatementPatience = 3 * time.Minute
	}
	if o.Steps == nil {
		o.Steps = Steps()
	}
	if o.gatePatience == 0 {
		o.gatePatience = gatePatience
	}
}

// Result says what an apply found and did.
type Result struct {
	Before  int
	After   int
	Applied []Step
	// Dropped names the tables and columns that Down has removed, such as "column waggle.cursor.isolated_to".
	Dropped []string
	// Kept lists the tables of reverted steps that Down has left in place.
	Kept []KeptTable
	// SuspendedJobs counts the suspended jobs that Down has turned into dead letters.
	SuspendedJobs int64
}

// BusyError says that another session holds the apply's lock.
type BusyError struct {
	Waited time.Duration
	Holder string
}

func (e *BusyError) Error() string {
	return fmt.Sprintf("another session has been applying the schema for more than %s: %s", e.Waited.Round(time.Second), e.Holder)
}

// StatementError says which statement of which step failed, and where it stands.
type StatementError struct {
	File      string
	Statement Statement
	Err       error
}

func (e *StatementError) Error() string {
	return fmt.Sprintf("schema step %s, statement at line %d (%s): %v", e.File, e.Statement.Line, e.Statement.short(), e.Err)
}

func (e *StatementError) Unwrap() error { return e.Err }

// short is the statement on one line, cut where it gets long.
func (s Statement) short() string {
	const most = 120
	text := []rune(strings.Join(strings.Fields(s.Text), " "))
	if len(text) > most {
		return string(text[:most]) + "…"
	}
	return string(text)
}

// Apply migrates the database at url. An empty database gets every system step and is finalized. Any other gets the
// required steps, and then the additive ones up to the first that raises the floor. A hold stops it. Concurrent calls
// are safe. If a step is pending, url must bypass any transaction pooler.
//
// Typed errors: *UnfitError, *PoolerError, *BusyError, *StatementError, *BlockedError.
func Apply(ctx context.Context, url string, options Options) (Result, error) {
	options.fill()
	conn, err := connect(ctx, url)
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	if err := CheckServer(ctx, conn); err != nil {
		return Result{}, err
	}
	a := &applier{conn: conn, options: options, logger: options.Logger}
	return a.run(ctx)
}

func connect(ctx context.Context, url string) (*pgx.Conn, error) {
	config, err := pgconnect.Parse(url)
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}
	config.RuntimeParams["application_name"] = "waggle schema"
	LimitConnect(&config.Config)
	pgsettings.Configure(config)
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // plans kept from before a DDL would be stale
	conn, err := pgconnect.Connect(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("connect to apply the schema: %w", err)
	}
	return conn, nil
}

type applier struct {
	conn     *pgx.Conn
	options  Options
	logger   *zap.Logger
	deadline time.Time
}

// name returns the schema that is being migrated.
func (a *applier) name() namespace.Name { return pgconnect.SchemaOf(a.conn) }

func (a *applier) run(ctx context.Context) (Result, error) {
	at, err := readPlace(ctx, a.conn, a.options.Steps)
	if err != nil {
		return Result{}, err
	}
	if len(due(a.options.Steps, at)) == 0 {
		return Result{Before: at.current, After: at.current}, nil
	}
	if err := a.settle(ctx); err != nil {
		return Result{}, err
	}
	if err := a.takeLock(ctx); err != nil {
		return Result{}, err
	}
	defer a.releaseLock(ctx)
	return a.applyDue(ctx)
}

// settle comes before the first lock or setting: behind a pooler, they would stay on a connection that others use.
func (a *applier) settle(ctx context.Context) error {
	if err := ProvePrivate(ctx, a.conn); err != nil {
		return err
	}
	if _, err := a.conn.Exec(ctx, sqlText("no_timeout")); err != nil {
		return fmt.Errorf("disable statement timeout: %w", err)
	}
	if _, err := a.conn.Exec(ctx, sqlText("watch_client")); err != nil {
		return fmt.Errorf("set client connection check: %w", err)
	}
	return nil
}

// applyDue is called under the lock of the apply.
func (a *applier) applyDue(ctx context.Context) (Result, error) {
	a.deadline = time.Now().Add(a.options.StatementPatience)
	// Somebody may have applied it all while we waited.
	at, err := readPlace(ctx, a.conn, a.options.Steps)
	if err != nil {
		return Result{}, err
	}
	if at.empty {
		return a.create(ctx, due(a.options.Steps, at))
	}
	steps := due(a.options.Steps, at)
	if at.registry && slices.ContainsFunc(steps, isRequired) {
		if err := checkWindow(ctx, a.conn); err != nil {
			return Result{Before: at.current, After: at.current}, err
		}
	}
	done, err := a.advance(ctx, steps, at)
	return done.Result, err
}

// due returns the system steps to apply without finalize. It stops at a hold. It also stops before a step that raises
// the floor, unless that is required, the database is empty, or an interrupted finalize has already raised the floor.
func due(steps []Step, at place) []Step {
	var result []Step
	for _, step := range steps {
		if step.Scope != System || step.Version <= at.current {
			continue
		}
		needsFinalize := step.RaisesFloor && step.Version > at.floor && !step.Required && !at.empty
		isHeld := at.hold != nil && step.Version > *at.hold
		if needsFinalize || isHeld {
			break
		}
		result = append(result, step)
	}
	return result
}

// advance raises the floors of system steps, and applies those that are pending. The error is a *BlockedError, and
// nothing has changed, if that would lock out a live broker.
func (a *applier) advance(ctx context.Context, steps []Step, at place) (Finalized, error) {
	done := Finalized{Before: at.current, After: at.current, Floor: at.floor}
	if floor := floorAt(steps, math.MaxInt); at.registry && floor > at.floor {
		if err := blockedBy(ctx, a.conn, floor); err != nil {
			return done, err
		}
	}

	for _, step := range steps {
		if step.RaisesFloor && step.Version > done.Floor {
			if err := a.raiseFloor(ctx, step.Version); err != nil {
				return done, err
			}
			done.Floor = step.Version
		}
		if step.Version <= at.current {
			continue
		}
		if err := a.apply(ctx, step); err != nil {
			return done, err
		}
		done.After = step.Version
		done.Applied = append(done.Applied, step)
	}
	return done, nil
}

func (a *applier) apply(ctx context.Context, step Step) error {
	began := time.Now()
	if err := a.emptyLeftovers(ctx, step); err != nil {
		return err
	}
	for _, group := range grouped(step.Statements) {
		if err := a.executeGroup(ctx, step.File, group); err != nil {
			return err
		}
	}
	_, err := a.conn.Exec(ctx, sqlText("record_step"), step.Scope, step.Version, step.Name, a.options.Build)
	if err != nil {
		return fmt.Errorf("record schema step %s: %w", step.File, err)
	}
	a.logger.Info("applied schema step", zap.String("file", step.File), zap.Int("version", step.Version),
		zap.Duration("took", time.Since(began)))
	return nil
}

func (a *applier) setLockTimeout(ctx context.Context, timeout time.Duration) error {
	_, err := a.conn.Exec(ctx, "set lock_timeout = "+strconv.FormatInt(timeout.Milliseconds(), 10))
	if err != nil {
		return fmt.Errorf("set lock timeout: %w", err)
	}
	return nil
}

// metLock recognises lock_not_available and deadlock_detected.
func metLock(err error) bool {
	answer, ok := errors.AsType[*pgconn.PgError](err)
	return ok && (answer.Code == "55P03" || answer.Code == "40P01")
}

const (
	lockPoll          = 100 * time.Millisecond
	lockQueryPatience = 5 * time.Second
)

func (a *applier) takeLock(ctx context.Context) error {
	began := time.Now()
	said := false
	delays := retry.Policy{Initial: lockPoll, Max: lockPoll, Jitter: 0.5}.Start()
	for {
		var got bool
		// A query cut short would take the connection with it, and with that the name of the holder.
		query, cancel := context.WithTimeout(context.WithoutCancel(ctx), lockQueryPatience)
		err := a.conn.QueryRow(query, sqlText("try_lock"), Product, a.name().LockKey("")).Scan(&got)
		cancel()
		if err != nil {
			return fmt.Errorf("try schema lock: %w", err)
		}
		if got {
			return nil
		}
		waited := time.Since(began)
		if waited > a.options.LockPatience {
			return &BusyError{Waited: waited, Holder: a.lockHolder(ctx)}
		}
		if !said && waited > time.Second {
			a.logger.Info("waiting for another session that applies the schema", zap.String("holder", a.lockHolder(ctx)))
			said = true
		}
		if delays.Wait(ctx) != nil {
			return fmt.Errorf("wait for schema lock, held by %s: %w", a.lockHolder(context.WithoutCancel(ctx)), context.Cause(ctx))
		}
	}
}

// lockHolder describes the holder as far as this role may see it.
func (a *applier) lockHolder(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var pid int
	var user, application, address string
	err := a.conn.QueryRow(ctx, sqlText("lock_holder"), Product, a.name().LockKey("")).
		Scan(&pid, &user, &application, &address)
	if err != nil {
		return "a session not visible to this role"
	}
	return fmt.Sprintf("pid %d, role %s, application %q, from %s", pid, user, application, address)
}

// releaseLock does not depend on the caller's context; when it fails, closing the connection releases the lock.
func (a *applier) releaseLock(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	var released bool
	err := a.conn.QueryRow(ctx, sqlText("unlock"), Product, a.name().LockKey("")).Scan(&released)
	if err != nil || !released {
		a.logger.Warn("could not release the migration lock; closing its connection",
			zap.String("code", "WG0025"), zap.Error(err))
	}
}
