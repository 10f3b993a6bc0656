package pg

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/pg/internal/identity"
	"waggle/pg/internal/lineage"
	"waggle/pg/schema"
)

// leaderLockClass is the first half of every advisory key of this product: "wagg".
const leaderLockClass int32 = 0x77616767

// LeaderConfig says who campaigns, where.
type LeaderConfig struct {
	// URL reaches the server itself, past any pooler (DB.DirectURL).
	URL       string
	Name      string
	StartID   uuid.UUID
	ClusterID uuid.UUID
	Lease     time.Duration
	Knows     Knows
}

// LeaderSession holds, or tries to get, the leader lock. After an error only Close may be called.
type LeaderSession struct {
	*Session
	config   LeaderConfig
	instance int32
	won      bool
	epoch    int64
	pid      int32
	// cluster is set by DB.DialLeader. The session has no fence, so it checks the cluster ID before each term.
	cluster *identity.Guard
}

// LeadershipError is the server's answer that this session does not lead, as opposed to no answer.
type LeadershipError struct{ Fact string }

// Error says what the server found.
func (e *LeadershipError) Error() string { return "not the leader: " + e.Fact }

// LeadershipLost marks the error as an answer.
func (*LeadershipError) LeadershipLost() bool { return true }

// LeaderLockKey is the two-int advisory key of an installation: the product, and a hash of schema and cluster id.
func LeaderLockKey(clusterID uuid.UUID) (class, instance int32) {
	sum := sha256.Sum256(append([]byte("waggle\x00leader\x00"), clusterID[:]...))
	return leaderLockClass, int32(binary.BigEndian.Uint32(sum[:4]))
}

// DialLeader opens the lock session. A *schema.PoolerError means that this URL can never hold the lock.
func DialLeader(ctx context.Context, config LeaderConfig) (*LeaderSession, error) {
	session, err := OpenSession(ctx, SessionConfig{
		URL: config.URL, ApplicationName: "waggle leader " + config.Name, Lease: config.Lease,
	})
	if err != nil {
		return nil, fmt.Errorf("open leader session: %w", err)
	}
	_, instance := LeaderLockKey(config.ClusterID)
	return &LeaderSession{Session: session, config: config, instance: instance}, nil
}

// TryLock asks once for the lock. led says that a live leader holds it. Unless it insists it spares a free lock while a live
// broker knows more than this one.
func (s *LeaderSession) TryLock(ctx context.Context, insist bool) (won, led, spared bool, err error) {
	if s.won {
		return false, false, false, errors.New("this session already holds the leader lock")
	}
	err = s.conn.QueryRow(ctx, statement("leader_try_lock"), leaderLockClass, s.instance, milliseconds(s.config.Lease), insist,
		s.config.Knows.System, s.config.Knows.Record, schema.LiveWithin.Seconds()).Scan(&won, &led, &spared)
	if err != nil {
		return false, false, false, err
	}
	s.won = won
	return won, led, spared, nil
}

// Bump raises the epoch in one transaction under the lock. While a job of the last leader is in the way it tries again,
// until the context ends; the lock stays held between the tries.
func (s *LeaderSession) Bump(ctx context.Context) (epoch int64, timeline string, since time.Time, err error) {
	// Outside the transaction, which an unavailable WAL function would abort. A primary's timeline cannot change during a session.
	reached, _, err := askServer(ctx, s.conn, doubt{})
	if err != nil {
		return 0, "", time.Time{}, fmt.Errorf("read server identity: %w", err)
	}
	for {
		err = pgx.BeginFunc(ctx, s.conn, func(tx pgx.Tx) error {
			epoch, since, err = s.bump(ctx, tx)
			return err
		})
		switch {
		case err == nil:
			s.epoch = epoch
			return epoch, reached.Timeline, since, nil
		case floorRaised(err):
			return 0, "", time.Time{}, ErrFloor
		case !LockTimedOut(err) || ctx.Err() != nil:
			return 0, "", time.Time{}, err
		}
	}
}

func (s *LeaderSession) bump(ctx context.Context, tx pgx.Tx) (epoch int64, since time.Time, err error) {
	if _, err = tx.Exec(ctx, statement("leader_durable")); err != nil {
		return 0, since, fmt.Errorf("make epoch durable: %w", err)
	}
	if _, err = tx.Exec(ctx, statement("fence"), s.config.Knows.System, s.config.Knows.Record); err != nil {
		return 0, since, fmt.Errorf("read gate: %w", err)
	}
	// A restore creates the table before it loads the cluster ID. The lock on the gate keeps one from getting that far.
	if err = lineage.CheckLoaded(ctx, s.conn, []string{"installation"}); err != nil {
		return 0, since, err
	}
	if err = s.cluster.Check(ctx, tx); err != nil {
		return 0, since, err
	}
	err = tx.QueryRow(ctx, statement("leader_bump"), unsigned(leaderLockClass), unsigned(s.instance),
		s.config.StartID, s.config.Name).Scan(&epoch, &since, &s.pid)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, since, &LeadershipError{"the advisory lock is not held by this session"}
	}
	if err != nil {
		return 0, since, err
	}
	if _, err = tx.Exec(ctx, statement("leader_stamp"), epoch); err != nil {
		return 0, since, fmt.Errorf("record leader heartbeat: %w", err)
	}
	return epoch, since, nil
}

// Heartbeat proves and stamps the leadership of the last Bump.
func (s *LeaderSession) Heartbeat(ctx context.Context) error {
	var pid int32
	var epoch int64
	var standby, locked, ours, stamped bool
	err := s.conn.QueryRow(ctx, statement("leader_heartbeat"), unsigned(leaderLockClass), unsigned(s.instance),
		s.epoch, s.config.StartID).Scan(&pid, &standby, &locked, &epoch, &ours, &stamped)
	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return &LeadershipError{"the leader row is missing"}
	case err != nil:
		return err
	case pid != s.pid:
		return &LeadershipError{fmt.Sprintf("connected to backend %d, expected %d", pid, s.pid)}
	case standby:
		return &LeadershipError{"the server is in recovery"}
	case !locked:
		return &LeadershipError{"the advisory lock was lost"}
	case epoch != s.epoch || !ours:
		return &LeadershipError{fmt.Sprintf("the leader row (epoch %d) no longer matches this leadership term (epoch %d)", epoch, s.epoch)}
	case !stamped:
		return &LeadershipError{"the heartbeat row belongs to another epoch"}
	}
	return nil
}

// Holder describes who holds the lock.
func (s *LeaderSession) Holder(ctx context.Context) (string, error) {
	var pid int32
	var role, application string
	var holders []string
	args := []any{unsigned(leaderLockClass), unsigned(s.instance)}
	columns := []any{&pid, &role, &application}
	err := forEach(ctx, s.conn, "leader_holder", args, columns, func() error {
		holders = append(holders, fmt.Sprintf("pid %d, role %s, application %q", pid, role, application))
		return nil
	})
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("advisory key (%d, %d): %s", leaderLockClass, s.instance, strings.Join(holders, "; ")), nil
}

// Unlock vacates the leader row, so that nobody is taken for the leader and late jobs are fenced, and frees the lock. A
// job that still holds the row makes it skip the first half.
func (s *LeaderSession) Unlock(ctx context.Context) error {
	if s.epoch != 0 {
		_, err := s.conn.Exec(ctx, statement("leader_vacate"), s.epoch, s.config.StartID)
		if err != nil && !LockTimedOut(err) {
			return fmt.Errorf("clear leader row: %w", err)
		}
	}
	var held bool
	if err := s.conn.QueryRow(ctx, statement("leader_unlock"), leaderLockClass, s.instance).Scan(&held); err != nil {
		return fmt.Errorf("unlock: %w", err)
	}
	s.won = false
	if !held {
		return &LeadershipError{"the advisory lock was already lost"}
	}
	return nil
}

// unsigned is how pg_locks shows a key.
func unsigned(key int32) int64 { return int64(uint32(key)) }

func milliseconds(d time.Duration) float64 { return float64(d.Milliseconds()) }

// StatementTimedOut reports whether the server has cancelled a statement, as its timeout does.
func StatementTimedOut(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "57014"
}

// LockTimedOut tells that others held a lock for too long.
func LockTimedOut(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Code == "55P03"
}
