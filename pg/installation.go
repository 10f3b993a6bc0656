package pg

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"waggle/pg/internal/identity"
	"waggle/pg/schema"
)

// Installation is who the database is: everything that is made once, at the first boot, and shared by all brokers.
type Installation struct {
	ClusterID uuid.UUID
	// MeshKeys encrypt gossip; the first one encrypts, all decrypt. 32 bytes each.
	MeshKeys [][]byte
	// MeshRing is the number of that keyring.
	MeshRing int64
	// IDKey seals the row ids that go out on the wire.
	IDKey []byte
	Home  Home
	// Former are the cluster ids that the database had before it was copied, oldest first. What was encrypted then opens
	// only under them.
	Former []uuid.UUID
	// Original is where the database was copied from, when this call found a copy and gave it an identity of its own.
	Original *Original
}

// Home is where a database lives: what a dump does not carry along.
type Home struct {
	SystemIdentifier string
	DatabaseOID      int64
}

// Original is the identity that a copied database came with.
type Original struct {
	ClusterID uuid.UUID
	Home      Home
}

// EnsureInstallation returns the identity of the database, made by whoever is first. A dump that was restored elsewhere, on
// another server or into another database, gets a new cluster id and new mesh keys, so that its brokers never meet those
// of the original; Original says so. A physical copy cannot be told from its original here:
// `waggle migrate new-identity` is for those.
func (d *DB) EnsureInstallation(ctx context.Context) (Installation, error) {
	_, err := d.pool.Exec(ctx, statement("installation_insert"), uuid.New(), [][]byte{schema.NewKey()}, schema.NewKey())
	if err != nil {
		return Installation{}, fmt.Errorf("create installation: %w", err)
	}
	found, here, err := d.readInstallation(ctx)
	if err != nil || found.Home == here {
		return found, err
	}
	original := &Original{ClusterID: found.ClusterID, Home: found.Home}
	renewed, err := schema.RenewIdentity(ctx, d.pool, original.Home.SystemIdentifier, original.Home.DatabaseOID)
	if err != nil {
		return Installation{}, err
	}
	if found, _, err = d.readInstallation(ctx); err != nil {
		return Installation{}, err
	}
	if renewed {
		found.Original = original
	}
	return found, nil
}

// JoinCluster ties the pools to a cluster ID from EnsureInstallation. Once the database shows another one, refused is
// called, and all statements fail with ClusterError. refused must not use the database.
func (d *DB) JoinCluster(ctx context.Context, cluster uuid.UUID, refused func(error)) error {
	guard := identity.NewGuard(cluster, refused)
	d.cluster.Store(guard)
	return guard.Check(ctx, d.pool) // a history may have begun since the ID was read
}

// CompareCluster takes the cluster ID of a heartbeat, which can change within a history, and returns ClusterError.
func (d *DB) CompareCluster(found uuid.UUID) error { return d.cluster.Load().Compare(found) }

// ClusterError is nil until the database has shown another cluster ID than that of JoinCluster. It sends nothing.
func (d *DB) ClusterError() error { return d.cluster.Load().Err() }

func (d *DB) readInstallation(ctx context.Context) (found Installation, here Home, err error) {
	var former [][16]byte
	err = d.pool.QueryRow(ctx, statement("installation_read")).Scan(&found.ClusterID, &found.MeshKeys, &found.IDKey,
		&found.Home.SystemIdentifier, &found.Home.DatabaseOID, &here.SystemIdentifier, &here.DatabaseOID, &former, &found.MeshRing)
	if err != nil {
		return Installation{}, Home{}, fmt.Errorf("read installation: %w", err)
	}
	for _, id := range former {
		found.Former = append(found.Former, id)
	}
	return found, here, nil
}
