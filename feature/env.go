package feature

import (
	"context"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/switches"
	"waggle/pg"
)

// Env holds the parts of a broker that features use.
type Env struct {
	DB     *pg.DB
	Broker *broker.Broker
	// Keys is nil without encryption.
	Keys       *seal.Keyring
	Switches   switches.Board
	Logger     *zap.Logger
	Registerer prometheus.Registerer
	// Tenants lists the tenants that may use the features. Empty means all.
	Tenants []uuid.UUID
	// Rate limits each feature's operations per second and tenant on this broker.
	Rate int
	// Audit records administrative changes. It may be nil.
	Audit audit.Trail
}

// Transact runs a transaction with the broker's lock timeouts and retries. run may be called several times.
func (e Env) Transact(ctx context.Context, run func(context.Context, *pg.BundleTx) error) error {
	return e.Broker.Append(ctx, broker.AppendRequest{Claim: run})
}
