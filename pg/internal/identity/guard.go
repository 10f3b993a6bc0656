// Package identity keeps a running broker from using the data of another cluster.
//
// A broker reads its cluster's identity once. It then encrypts payloads, signs IDs and receipts, labels spool files,
// joins the mesh and takes the leader's lock with it. If another cluster's dump replaces the data, no later broker
// could read what this one writes. So it compares the cluster ID before it uses a new history of the database, and
// after a mismatch refuses the database until it is restarted.
//
// A copy of the broker's own data passes. When that gets a new identity, it keeps the old ID for decryption.
package identity

import (
	"context"
	"embed"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/fault"
	"waggle/internal/storage/sqlfs"
)

//go:embed sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ErrOtherCluster is what clients are told. They can retry, because a restarted broker serves them.
var ErrOtherCluster = fault.Cause{
	Reason: fault.DatabaseUnreachable,
	Detail: "WG0106 the database now belongs to another cluster, as after a restore of that cluster's dump; " +
		"restart the broker to join it",
}

// Querier is a pool, a connection or a transaction.
type Querier interface {
	QueryRow(context.Context, string, ...any) pgx.Row
}

// Guard holds the ID of a broker's cluster. It is safe for concurrent use. A nil Guard accepts every database.
type Guard struct {
	cluster uuid.UUID
	refused func(error)
	once    sync.Once
	refusal atomic.Pointer[error]
}

// NewGuard returns a guard that calls refused at the first mismatch.
func NewGuard(cluster uuid.UUID, refused func(error)) *Guard {
	return &Guard{cluster: cluster, refused: refused}
}

// Check reads the database's cluster ID and compares it. A failure to read it is not final.
func (g *Guard) Check(ctx context.Context, from Querier) error {
	if g == nil {
		return nil
	}

	var found uuid.UUID
	if err := from.QueryRow(ctx, sql("read"), pgx.QueryExecModeExec).Scan(&found); err != nil {
		return fmt.Errorf("read the cluster ID: %w", err)
	}
	return g.Compare(found)
}

// Compare takes a cluster ID that was read from the database, and returns Err.
func (g *Guard) Compare(found uuid.UUID) error {
	if g != nil && found != g.cluster {
		g.once.Do(func() {
			err := fmt.Errorf("%w (database: cluster %v, broker: cluster %v)", ErrOtherCluster, found, g.cluster)
			g.refusal.Store(&err)
			g.refused(err)
		})
	}
	return g.Err()
}

// Err wraps ErrOtherCluster from the first mismatch on, and is nil before.
func (g *Guard) Err() error {
	if g == nil {
		return nil
	}
	if refusal := g.refusal.Load(); refusal != nil {
		return *refusal
	}
	return nil
}
