package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/pg/internal/sequences"
)

// Migration is one connection on which an operator looks at the schema and moves it. It is not safe for concurrent use; any
// number of operators and booting brokers may be at work at once.
type Migration struct {
	conn    *pgx.Conn
	options Options
}

// LiveWithin is how old, by the server's clock, the last heartbeat of a live broker may be.
const LiveWithin = 30 * time.Second

// Member is a live broker as the registry knows it.
type Member struct {
	Name        string  `json:"name"`
	Version     string  `json:"version"`
	Needs       int     `json:"needs"`
	Knows       int     `json:"knows"`
	RecordKnows int     `json:"recordKnows"`
	SeenAgo     float64 `json:"seenSecondsAgo"`
	// Blocks says that Finalize with this build's last step would have to shut the broker out.
	Blocks bool `json:"blocks"`
	// HTTP is the URL that it advertises, or empty if it has no listener.
	HTTP string `json:"-"`
}

// QueueFormat is the record format that a queue writes, and the one that its readers have to know.
type QueueFormat struct {
	Tenant      uuid.UUID `json:"tenant"`
	Name        string    `json:"name"`
	WriteFormat int       `json:"writeFormat"`
	ReadFloor   int       `json:"readFloor"`
}

// Status is where a database stands, seen by one build.
type Status struct {
	Database DatabaseStatus `json:"database"`
	Build    BuildStatus    `json:"build"`
	Brokers  []Member       `json:"brokers"`
	// Queues are all that there are, by tenant and name.
	Queues []QueueFormat `json:"queues"`
}

// MovedQueues are those that do not stand at the first record format.
func (s *Status) MovedQueues() []QueueFormat {
	moved := []QueueFormat{}
	for _, q := range s.Queues {
		if q.WriteFormat != 1 || q.ReadFloor != 1 {
			moved = append(moved, q)
		}
	}
	return moved
}

// DatabaseStatus is what the database says. Hold is the step that Down took it to, null without one.
type DatabaseStatus struct {
	Current     int `json:"current"`
	Floor       int `json:"floor"`
	RecordFloor int `json:"recordFloor"`
	// RecordFormat is the one that queues are made with.
	RecordFormat int  `json:"recordFormat"`
	Hold         *int `json:"hold"`
}

// BuildStatus is what the build says. Verdict is empty when it may run on the database, else the code of the refusal.
type BuildStatus struct {
	Version     string  `json:"version"`
	Needs       int     `json:"needs"`
	Knows       int     `json:"knows"`
	RecordKnows int     `json:"recordKnows"`
	Verdict     Verdict `json:"verdict"`
	// Pending are the steps that Up would apply, PendingFinalize those from the first one on that raises the floor.
	Pending         []int `json:"pending"`
	PendingFinalize []int `json:"pendingFinalize"`
}

// StepStatus is a step of the build, of the database, or of both.
type StepStatus struct {
	Scope       Scope      `json:"scope"`
	Version     int        `json:"version"`
	Name        string     `json:"name"`
	RaisesFloor bool       `json:"raisesFloor"`
	Reversible  bool       `json:"reversible"`
	Known       bool       `json:"known"`
	AppliedAt   *time.Time `json:"appliedAt"`
	AppliedBy   string     `json:"appliedBy,omitempty"`
}

// BlockedError says which live brokers do not allow a move.
type BlockedError struct {
	What     string
	Blockers []Member
	// Needed is the step that the blockers do not know, or that they need and would lose.
	Needed int
	Down   bool
	// Records says that Needed is a record format.
	Records bool
	// Alive says that no broker may live, whatever it knows.
	Alive bool
	// Anyway is what refuses the move even when all of them are gone; nil for nothing.
	Anyway error
}

func (e *BlockedError) Error() string {
	lines := make([]string, len(e.Blockers))
	for i, b := range e.Blockers {
		lines[i] = e.Line(b)
	}
	return e.What + " is blocked by live brokers: " + strings.Join(lines, ", ")
}

// Line describes one blocker, its name first.
func (e *BlockedError) Line(b Member) string {
	if e.Alive {
		return fmt.Sprintf("%s (version %s, seen %.0f s ago)", b.Name, b.Version, b.SeenAgo)
	}
	if e.Records {
		return fmt.Sprintf("%s (version %s, reads record format %d but not %d, seen %.0f s ago)", b.Name, b.Version, b.RecordKnows, e.Needed, b.SeenAgo)
	}
	if e.Down {
		return fmt.Sprintf("%s (version %s, needs step %d, seen %.0f s ago)", b.Name, b.Version, b.Needs, b.SeenAgo)
	}
	return fmt.Sprintf("%s (version %s, supports step %d but not %d, seen %.0f s ago)", b.Name, b.Version, b.Knows, e.Needed, b.SeenAgo)
}

// TargetError is a step, a record format or a queue that does not exist. Its text says what does.
type TargetError struct{ Text string }

func (e *TargetError) Error() string { return e.Text }

// RefusedError is a move that the database or the steps do not allow from where it stands. Its text says why.
type RefusedError struct{ Text string }

func (e *RefusedError) Error() string { return e.Text }

// OpenMigration connects to url, which must not lead through a transaction pooler. The error is a *UnfitError for a server
// that cannot carry waggle.
func OpenMigration(ctx context.Context, url string, options Options) (*Migration, error) {
	options.fill()
	conn, err := connect(ctx, url)
	if err != nil {
		return nil, err
	}
	if err := CheckServer(ctx, conn); err != nil {
		_ = conn.Close(context.WithoutCancel(ctx))
		return nil, err
	}
	return &Migration{conn: conn, options: options}, nil
}

// Close gives the connection back, and with it every lock.
func (m *Migration) Close(ctx context.Context) {
	_ = m.conn.Close(context.WithoutCancel(ctx))
}

// Status looks at the database with the eyes of build.
func (m *Migration) Status(ctx context.Context, build Build) (*Status, error) {
	return m.status(ctx, m.conn, build, false)
}

// BriefStatus is Status without the queues, whose number makes it slow.
func (m *Migration) BriefStatus(ctx context.Context, build Build) (*Status, error) {
	return m.status(ctx, m.conn, build, true)
}

// ReadStatus is Status or BriefStatus for whoever has a connection already, or a pool. It reads only, so a pooler may
// stand in between.
func ReadStatus(ctx context.Context, q rowsQuerier, build Build, brief bool) (*Status, error) {
	m := &Migration{options: Options{Steps: Steps()}}
	return m.status(ctx, q, build, brief)
}

func (m *Migration) status(ctx context.Context, q rowsQuerier, build Build, brief bool) (*Status, error) {
	status := &Status{
		Build: BuildStatus{
			Version: build.Version, Needs: build.Needs, Knows: build.Knows, RecordKnows: build.RecordKnows,
			Pending: []int{}, PendingFinalize: []int{},
		},
		Brokers: []Member{}, Queues: []QueueFormat{},
	}
	at, err := readPlace(ctx, q, m.options.Steps)
	if err != nil {
		return nil, err
	}
	status.Database = DatabaseStatus{Current: at.current, Floor: at.floor, RecordFloor: at.recordFloor, RecordFormat: at.recordFormat, Hold: at.hold}
	state := State{Current: at.current, SystemFloor: at.floor, RecordFloor: at.recordFloor}
	var refused *GateError
	if errors.As(Check(build, state), &refused) {
		status.Build.Verdict = Verdict(refused.Code)
	}
	for _, step := range due(m.options.Steps, at.withoutHold()) {
		status.Build.Pending = append(status.Build.Pending, step.Version)
	}
	for _, step := range m.options.Steps {
		if step.Scope == System && step.Version > at.current && !slices.Contains(status.Build.Pending, step.Version) {
			status.Build.PendingFinalize = append(status.Build.PendingFinalize, step.Version)
		}
	}
	if at.current == 0 {
		return status, nil
	}
	if status.Brokers, err = liveMembers(ctx, q); err != nil {
		return nil, err
	}
	aim := floorAt(m.options.Steps, m.last())
	for i := range status.Brokers {
		status.Brokers[i].Blocks = status.Brokers[i].Knows < aim
	}
	if brief {
		return status, nil
	}

	status.Queues, err = collect(ctx, q, pgx.RowToStructByPos[QueueFormat], sqlText("migrate_queues"))
	if err != nil {
		return nil, fmt.Errorf("read record formats: %w", err)
	}
	return status, nil
}

// Versions lists the steps of the build and those that the database has besides.
func (m *Migration) Versions(ctx context.Context) ([]StepStatus, error) {
	list := make([]StepStatus, len(m.options.Steps))
	for i, step := range m.options.Steps {
		list[i] = StepStatus{
			Scope: step.Scope, Version: step.Version, Name: step.Name, RaisesFloor: step.RaisesFloor,
			Reversible: step.Down != nil, Known: true,
		}
	}
	_, hasTrail, err := look(ctx, m.conn)
	if err != nil || !hasTrail {
		return list, err
	}
	rows, err := m.conn.Query(ctx, sqlText("migrate_steps"))
	if err != nil {
		return nil, fmt.Errorf("read migration history: %w", err)
	}
	var applied StepStatus
	_, err = pgx.ForEachRow(rows, []any{&applied.Scope, &applied.Version, &applied.Name, &applied.AppliedAt, &applied.AppliedBy}, func() error {
		i := slices.IndexFunc(list, func(s StepStatus) bool { return s.Scope == applied.Scope && s.Version == applied.Version })
		if i < 0 {
			list = append(list, applied)
			return nil
		}
		at := applied.AppliedAt.UTC().Truncate(time.Millisecond)
		list[i].AppliedAt, list[i].AppliedBy = &at, applied.AppliedBy
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read migration history: %w", err)
	}
	return list, nil
}

// lock takes the migration lock and reads the schema's state under it. The caller must release the lock.
func (m *Migration) lock(ctx context.Context) (a *applier, at place, err error) {
	a, err = m.begin(ctx)
	if err != nil {
		return nil, at, err
	}
	if err := a.takeLock(ctx); err != nil {
		return nil, at, err
	}
	at, err = readPlace(ctx, m.conn, m.options.Steps)
	if err != nil {
		a.releaseLock(ctx)
	}
	return a, at, err
}

// Up lifts a hold and applies the steps that Apply would, up to target unless that is zero.
func (m *Migration) Up(ctx context.Context, target int) (Result, error) {
	if err := m.checkTarget(target); err != nil {
		return Result{}, err
	}
	a, at, err := m.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer a.releaseLock(ctx)
	defer m.auditMove(ctx, "schema.up", at)
	if target != 0 && target < at.current {
		return Result{}, &RefusedError{fmt.Sprintf("the database is already at step %d; use `migrate down` to downgrade", at.current)}
	}
	if at.hold != nil && (target == 0 || target > *at.hold) {
		if _, err := m.conn.Exec(ctx, sqlText("hold_lift")); err != nil {
			return Result{}, fmt.Errorf("release schema hold: %w", err)
		}
		m.options.Logger.Info("rollback hold lifted", zap.Int("step", *at.hold))
	}
	if target != 0 {
		a.options.Steps = upTo(a.options.Steps, target)
	}
	return a.applyDue(ctx)
}

// Finalized is what Finalize did. Floor is the floor of the database now, or the one that a dry run found possible.
type Finalized struct {
	Result
	Floor int
}

// Finalize applies all steps up to target, zero for the last one of this build, those that raise the floor included: it
// shuts out builds that do not know them, for good, and then makes their change. The error is a *BlockedError while such a
// build lives. With dryRun nothing is changed.
func (m *Migration) Finalize(ctx context.Context, target int, dryRun bool) (Finalized, error) {
	if err := m.checkTarget(target); err != nil {
		return Finalized{}, err
	}
	if target == 0 {
		target = m.last()
	}
	at, err := readPlace(ctx, m.conn, m.options.Steps)
	if err != nil {
		return Finalized{}, err
	}
	if at.current == 0 {
		return Finalized{}, &RefusedError{"there is no waggle schema in this database; run `migrate up` to create it"}
	}
	done := Finalized{Result: Result{Before: at.current, After: at.current}, Floor: at.floor}
	if err := at.heldBelow(target); err != nil {
		return done, err
	}
	if dryRun {
		done.Floor = max(at.floor, floorAt(m.options.Steps, target))
		return done, blockedBy(ctx, m.conn, done.Floor)
	}
	a, at, err := m.lock(ctx)
	if err != nil {
		return done, err
	}
	defer a.releaseLock(ctx)
	defer m.auditMove(ctx, "schema.finalize", at)
	done.Result = Result{Before: at.current, After: at.current}
	if err := at.heldBelow(target); err != nil {
		return done, err
	}
	steps := slices.DeleteFunc(upTo(m.options.Steps, target), func(s Step) bool { return s.Scope != System })
	return a.advance(ctx, steps, at)
}

// Down takes the schema back to target and keeps it there until Up: first no build that needs more is admitted any more,
// then the steps above target are undone, the last one first, and then the floor falls. It may be repeated when it was cut
// off. The error is a *BlockedError while a live broker needs more than target, and a *RefusedError for a
// target before the window or while a reverted feature is in use. It is a *LossError while there is data that would go,
// unless the name of that loss is among the accepted ones.
func (m *Migration) Down(ctx context.Context, target int, accepted ...string) (Result, error) {
	if err := checkLossNames(accepted); err != nil {
		return Result{}, err
	}
	if target == 0 {
		return Result{}, &TargetError{"`migrate down` needs --target-version"}
	}
	if err := m.checkTarget(target); err != nil {
		return Result{}, err
	}
	a, at, err := m.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer a.releaseLock(ctx)
	defer m.auditMove(ctx, "schema.down", at)
	result := Result{Before: at.current, After: at.current}
	switch {
	case at.current < target:
		return result, &RefusedError{fmt.Sprintf("the database is at step %d, below %d; use `migrate up` to upgrade", at.current, target)}
	case at.current > m.last():
		return result, &RefusedError{fmt.Sprintf("the database is at step %d and this build supports steps up to %d; downgrade with a build that supports every applied step", at.current, m.last())}
	}
	above := m.stepsAbove(target)
	final := noWayBack(above)
	// Who lives and needs more is named in either case.
	if err := m.needMore(ctx, m.conn, target, final); err != nil {
		return result, err
	}
	if final != nil {
		return result, final
	}
	if _, err := sequences.Advance(ctx, m.conn); err != nil { // pending replays become dead letters, which need IDs
		return result, err
	}
	err = a.underGateLock(ctx, func(tx pgx.Tx) error {
		if err := m.needMore(ctx, tx, target, nil); err != nil {
			return err
		}
		if err := checkFeatures(ctx, tx, at.current, target); err != nil {
			return err
		}
		if err := checkLosses(ctx, tx, above, accepted); err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, sqlText("hold_write"), target); err != nil {
			return fmt.Errorf("record hold: %w", err)
		}
		if _, err := tx.Exec(ctx, sqlText("forget_steps"), target); err != nil {
			return fmt.Errorf("delete migration history entries: %w", err)
		}
		return nil
	})
	if err != nil {
		return result, fmt.Errorf("downgrade to step %d: %w", target, err)
	}
	result.After = target
	for _, step := range slices.Backward(above) {
		err := a.revert(ctx, step, accepted, &result)
		if errors.As(err, new(*RefusedError)) {
			result.After = min(step.Version, at.current)
			return result, errors.Join(err, a.stopAt(ctx, result.After))
		}
		if err != nil {
			return result, err
		}
		if step.Version <= at.current {
			result.Applied = append(result.Applied, step)
		}
	}
	err = a.underGateLock(ctx, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sqlText("gate_lower"), max(floorAt(m.options.Steps, target), 1))
		return err
	})
	if err != nil {
		return result, fmt.Errorf("lower floor: %w", err)
	}
	return result, nil
}

// stepsAbove returns those that Down to the target reverts, including any that an interrupted call has left.
func (m *Migration) stepsAbove(target int) []Step {
	stays := func(s Step) bool { return s.Scope != System || s.Version <= target }
	return slices.DeleteFunc(slices.Clone(m.options.Steps), stays)
}

// begin comes first in every call that changes something. The error is a *PoolerError when the connection cannot keep a lock.
func (m *Migration) begin(ctx context.Context) (*applier, error) {
	a := &applier{
		conn: m.conn, options: m.options, logger: m.options.Logger, deadline: time.Now().Add(m.options.LockPatience + m.options.StatementPatience),
	}
	return a, a.settle(ctx)
}

func (m *Migration) last() (last int) {
	for _, step := range m.options.Steps {
		if step.Scope == System {
			last = max(last, step.Version)
		}
	}
	return last
}

// floorAt is the floor that the steps up to target ask for.
func floorAt(steps []Step, target int) (floor int) {
	for _, step := range steps {
		if step.Scope == System && step.RaisesFloor && step.Version <= target {
			floor = max(floor, step.Version)
		}
	}
	return floor
}

func (m *Migration) checkTarget(target int) error {
	if last := m.last(); target < 0 || target > last {
		return &TargetError{fmt.Sprintf("this build has no step %d; choose a step from 1 to %d", target, last)}
	}
	return nil
}

func upTo(steps []Step, target int) []Step {
	return slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return s.Version > target })
}

func liveMembers(ctx context.Context, q rowsQuerier) ([]Member, error) {
	scan := func(row pgx.CollectableRow) (b Member, err error) {
		return b, row.Scan(&b.Name, &b.Version, &b.Needs, &b.Knows, &b.RecordKnows, &b.SeenAgo, &b.HTTP)
	}
	members, err := collect(ctx, q, scan, sqlText("migrate_brokers"), LiveWithin.Seconds())
	if err != nil {
		return nil, fmt.Errorf("read live brokers: %w", err)
	}
	return members, nil
}

// blockedBy is a *BlockedError when a live broker does not know the floor.
func blockedBy(ctx context.Context, q rowsQuerier, floor int) error {
	members, err := liveMembers(ctx, q)
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(b Member) bool { return b.Knows >= floor })
	if len(members) > 0 {
		return &BlockedError{What: fmt.Sprintf("raising the floor to step %d", floor), Blockers: members, Needed: floor}
	}
	return nil
}

// needMore is a *BlockedError when a live broker needs more than the step target.
func (m *Migration) needMore(ctx context.Context, q rowsQuerier, target int, anyway error) error {
	members, err := liveMembers(ctx, q)
	if err != nil {
		return err
	}
	members = slices.DeleteFunc(members, func(b Member) bool { return b.Needs <= target })
	if len(members) > 0 {
		return &BlockedError{What: fmt.Sprintf("downgrading to step %d", target), Blockers: members, Down: true, Anyway: anyway}
	}
	return nil
}

// noWayBack is a *RefusedError when one of the steps cannot be undone.
func noWayBack(steps []Step) error {
	for _, step := range slices.Backward(steps) {
		if step.Required {
			return beforeWindow()
		}
		if step.Down == nil {
			return &RefusedError{fmt.Sprintf("step %d (%s) cannot be undone, so the schema cannot be downgraded below it", step.Version, step.Name)}
		}
	}
	return nil
}

// heldBelow is a *RefusedError when Down has left a hold below the step.
func (p place) heldBelow(step int) error {
	if p.hold == nil || *p.hold >= step {
		return nil
	}
	return &RefusedError{fmt.Sprintf("the schema is held at step %d after a downgrade; run `migrate up` to release the hold", *p.hold)}
}

// place is where a database stands.
type place struct {
	current, floor, recordFloor int
	hold                        *int
	// recordFormat is the one that queues are made with.
	recordFormat int
	// registry says that brokers can have registered.
	registry bool
	// empty means that there is no migration history table, so no build has begun to create the schema.
	empty bool
}

func (p place) withoutHold() place {
	p.hold = nil
	return p
}

func readPlace(ctx context.Context, q Querier, steps []Step) (at place, err error) {
	if err := Recognise(ctx, q, steps); err != nil {
		return at, err
	}
	_, hasHistory, err := look(ctx, q)
	if err != nil {
		return at, err
	}
	if !hasHistory {
		return place{empty: true}, nil
	}
	if at.current, err = readVersion(ctx, q); err != nil || at.current == 0 {
		return at, err
	}
	var hasGate, hasSettings bool
	if err := q.QueryRow(ctx, sqlText("migrate_look")).Scan(&hasGate, &hasSettings, &at.registry); err != nil {
		return at, fmt.Errorf("check for gate table: %w", err)
	}
	if hasGate {
		if err := q.QueryRow(ctx, sqlText("migrate_database")).Scan(&at.floor, &at.recordFloor); err != nil {
			return at, fmt.Errorf("read gate: %w", err)
		}
	}
	if hasSettings {
		if err := q.QueryRow(ctx, sqlText("record_default_read")).Scan(&at.recordFormat); err != nil {
			return at, fmt.Errorf("read record format of new queues: %w", err)
		}
		if err := q.QueryRow(ctx, sqlText("hold_read")).Scan(&at.hold); err != nil && !errors.Is(err, pgx.ErrNoRows) {
			return at, fmt.Errorf("read hold: %w", err)
		}
	}
	return at, nil
}

type rowsQuerier interface {
	Querier
	Query(ctx context.Context, sql string, args ...any) (pgx.Rows, error)
}

// collect runs a query and scans all its rows.
func collect[T any](ctx context.Context, q rowsQuerier, scan pgx.RowToFunc[T], sql string, args ...any) ([]T, error) {
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, scan)
}
