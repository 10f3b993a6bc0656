package schema

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
)

// KeyLength is that of a key of the mesh, in bytes.
const KeyLength = 32

// RenewIdentity gives a database that still says it lives at the given place a new cluster id and new mesh keys. It is
// false when somebody else was faster.
func RenewIdentity(ctx context.Context, q Querier, systemIdentifier string, databaseOID int64) (renewed bool, err error) {
	err = q.QueryRow(ctx, sqlText("identity_renew"), uuid.New(), [][]byte{NewKey()}, systemIdentifier, databaseOID).
		Scan(&renewed)
	if err != nil {
		return false, fmt.Errorf("renew installation: %w", err)
	}
	return renewed, nil
}

// NewKey makes a key of the mesh.
func NewKey() []byte {
	key := make([]byte, KeyLength)
	rand.Read(key)
	return key
}

// NewIdentity gives a physical copy of a database its own cluster ID and mesh keys. The error is a *BlockedError while
// brokers run on it, which would keep the old keys. A fresh copy also lists the original's brokers, so NewIdentity
// takes up to 12 s to see whose heartbeats advance.
func (m *Migration) NewIdentity(ctx context.Context) (before, after uuid.UUID, err error) {
	at, err := readPlace(ctx, m.conn, m.options.Steps)
	if err != nil {
		return before, after, err
	}
	if at.current < BuildNeeds {
		return before, after, &RefusedError{fmt.Sprintf("the database is at step %d; run `migrate up` first", at.current)}
	}
	first, err := m.watchHeartbeats(ctx)
	if err != nil {
		return before, after, err
	}
	err = pgx.BeginFunc(ctx, m.conn, func(tx pgx.Tx) error {
		latest, err := readHeartbeats(ctx, tx)
		if err != nil {
			return err
		}
		if members := runningSince(first, latest); len(members) > 0 {
			return &BlockedError{What: "a new identity", Blockers: members, Alive: true}
		}
		var identifier string
		var oid int64
		if err := tx.QueryRow(ctx, sqlText("identity_read")).Scan(&before, &identifier, &oid); err != nil {
			return fmt.Errorf("read installation: %w", err)
		}
		if _, err := RenewIdentity(ctx, tx, identifier, oid); err != nil {
			return err
		}
		if err := tx.QueryRow(ctx, sqlText("identity_read")).Scan(&after, &identifier, &oid); err != nil {
			return fmt.Errorf("read installation: %w", err)
		}
		return nil
	})
	if err != nil {
		return before, after, err
	}
	auditSetting(ctx, "cluster.new-identity", "clusterId", before, after)
	m.options.Logger.Info("assigned a new cluster ID",
		zap.Stringer("cluster_id", after), zap.Stringer("before", before))
	return before, after, nil
}
