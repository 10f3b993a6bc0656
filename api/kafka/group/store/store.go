// Package store holds the queries of Kafka consumer groups: their members, and their offsets, which are cursors.
package store

import (
	"context"
	"embed"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype/zeronull"

	"waggle/api/kafka/group/state"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// MaxGroups is the number of groups that a tenant may have in waggle.kafka_group.
const MaxGroups = 10_000

// ErrTooManyGroups refuses a group beyond MaxGroups.
var ErrTooManyGroups = errors.New("the tenant has too many Kafka groups")

// Key identifies a group.
type Key struct {
	// Tenant owns the group.
	Tenant uuid.UUID
	// Name is the group ID.
	Name string
}

// Snapshot is a group as it was read. A group without a row is empty.
type Snapshot struct {
	*state.Group
	// Token changes with everything that can end a wait: the phase, the generation, and the loss of a member. It also
	// changes with each state.Consumer. It is zero if there is no row.
	Token int64
	// Now is the database's time of the read, and CheckAt the earliest time at which a deadline can pass.
	Now, CheckAt time.Time
}

// Due reports whether a deadline may have passed.
func (s *Snapshot) Due() bool { return s.Token != 0 && !s.Now.Before(s.CheckAt) }

// Load reads a group without a lock. restricted adds its topics and the subscriptions of its members.
func Load(ctx context.Context, db *pg.DB, key Key, restricted bool) (*Snapshot, error) {
	rows, err := pg.Read(ctx, db, scanGroupRow, sql("read_group"), key.Tenant, key.Name, restricted)
	if err != nil {
		return nil, err
	}
	snapshot := snapshotOf(rows)
	return snapshot, snapshot.Decode(nil)
}

// Tx is a transaction that has locked a group.
type Tx struct {
	*Snapshot
	tx  pg.Tx
	key Key
	// restricted is as for Load.
	restricted bool
	// stored is the group as it is in the database.
	stored *state.Group
}

// Update runs a transaction under the group's lock. run may be called several times. restricted is as for Load.
// run must begin with state.Group.Decode.
func Update(ctx context.Context, db *pg.DB, key Key, restricted bool, run func(*Tx) error) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		t := &Tx{tx: tx, key: key, restricted: restricted}
		batch := &pgx.Batch{}
		pg.AwaitKafkaTurn(batch, key.Tenant, key.Name, false)
		batch.Queue(sql("lock_group"), key.Tenant, key.Name)
		if err := t.read(ctx, batch); err != nil {
			return err
		}
		return run(t)
	})
}

// Create gives the group a row, unless it has one.
func (t *Tx) Create(ctx context.Context) error {
	if t.Token != 0 {
		return nil
	}

	batch := &pgx.Batch{}
	batch.Queue(sql("create_group"), t.key.Tenant, t.key.Name, MaxGroups)
	if err := t.read(ctx, batch); err != nil {
		return err
	}
	if t.Token == 0 {
		return ErrTooManyGroups
	}
	return nil
}

// Save writes what has changed in the group, and the time of its next check.
func (t *Tx) Save(ctx context.Context, checkAt time.Time) error {
	if t.Token == 0 || t.Failure != nil {
		return t.Failure
	}

	batch := &pgx.Batch{}
	lostMembers := t.queueMembers(batch)
	if batch.Len() == 0 && !t.Due() && t.Phase == t.stored.Phase && t.Deadline.Equal(t.stored.Deadline) {
		return nil
	}

	if lostMembers || slices.ContainsFunc(t.Members, isChangedConsumer) ||
		t.Phase != t.stored.Phase || t.Generation != t.stored.Generation {
		t.Token = rand.Int64() | 1
	}
	t.CheckAt = checkAt
	batch.Queue(sql("write_group"), t.key.Tenant, t.key.Name, t.Token, t.CheckAt,
		t.Phase, t.Generation, t.ProtocolType, t.Protocol, t.Leader, t.Assigned,
		zeronull.Timestamptz(t.Deadline), zeronull.Timestamptz(t.NotBefore))
	return t.tx.SendBatch(ctx, batch).Close()
}

func isChangedConsumer(m *state.Member) bool { return m.Consumer != nil && m.Metadata != nil }

// Delete removes the group's row and its members.
func (t *Tx) Delete(ctx context.Context) error {
	t.Token = 0
	_, err := t.tx.Exec(ctx, sql("delete_group"), t.key.Tenant, t.key.Name)
	return err
}

// Metadata returns the stored metadata of each member for its preferred protocol.
func (t *Tx) Metadata(ctx context.Context) ([][]byte, error) {
	return pg.Collect(ctx, t.tx, pgx.RowTo[[]byte], sql("read_metadata"), t.key.Tenant, t.key.Name)
}

// read sends the batch, and reads the group after it.
func (t *Tx) read(ctx context.Context, batch *pgx.Batch) error {
	batch.Queue(sql("read_group"), t.key.Tenant, t.key.Name, t.restricted).Query(func(rows pgx.Rows) error {
		found, err := pgx.CollectRows(rows, scanGroupRow)
		t.Snapshot = snapshotOf(found)
		t.stored = t.Clone()
		return err
	})
	return t.tx.SendBatch(ctx, batch).Close()
}

// queueMembers adds the statements that turn the stored members into the current ones. It reports whether a member
// ID has gone.
func (t *Tx) queueMembers(batch *pgx.Batch) (lost bool) {
	left := make(map[string]*state.Member, len(t.stored.Members))
	for _, m := range t.stored.Members {
		left[m.ID] = m
	}

	for _, m := range t.Members {
		if m.Replaces != "" {
			batch.Queue(sql("rename_member"), t.key.Tenant, t.key.Name, m.Replaces, m.ID)
		}
		if !m.Unchanged(left[m.ID]) {
			batch.Queue(sql("write_member"), t.key.Tenant, t.key.Name, m.ID, m.InstanceID, m.ClientID, m.Host,
				m.Session, m.Rebalance, m.Protocols, m.Digest, m.Size, m.Pending, m.Joined, m.Synced, m.SeenAt,
				m.Metadata, m.Assignment)
		}
		delete(left, m.ID)
	}

	var gone []string
	for id := range left {
		gone = append(gone, id)
	}
	if len(gone) > 0 {
		batch.Queue(sql("delete_members"), t.key.Tenant, t.key.Name, gone)
	}
	return len(gone) > 0
}

// groupRow is a row of read_group.sql.
type groupRow struct {
	snapshot Snapshot
	member   state.Member
}

func scanGroupRow(row pgx.CollectableRow) (*groupRow, error) {
	r := &groupRow{snapshot: Snapshot{Group: &state.Group{}}}
	g, m := &r.snapshot, &r.member
	err := row.Scan(&g.Now, &g.Token, &g.CheckAt,
		&g.Phase, &g.Generation, &g.ProtocolType, &g.Protocol, &g.Leader, &g.Assigned,
		(*zeronull.Timestamptz)(&g.Deadline), (*zeronull.Timestamptz)(&g.NotBefore),
		&m.ID, &m.InstanceID, &m.ClientID, &m.Host, &m.Session, &m.Rebalance, &m.Protocols, &m.Digest, &m.Size,
		&m.Pending, &m.Joined, &m.Synced, (*zeronull.Timestamptz)(&m.SeenAt), &m.Subscription, &g.Topics)
	return r, err
}

func snapshotOf(rows []*groupRow) *Snapshot {
	if len(rows) == 0 {
		return &Snapshot{Group: &state.Group{Phase: state.Empty}}
	}

	snapshot := &rows[0].snapshot
	for _, row := range rows {
		if row.member.ID != "" {
			snapshot.Members = append(snapshot.Members, &row.member)
		}
	}
	return snapshot
}
