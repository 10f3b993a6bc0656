package node

import (
	"context"

	"waggle/mesh"
)

// EphemeralConfig limits the ephemeral queues. A zero field selects its default.
type EphemeralConfig struct{}

func (c *EphemeralConfig) check(refuse func(flag string, value any, cause string)) {}

func (n *Node) startEphemeral(ctx context.Context) error { return nil }

// ephemeralInvalidated sees every invalidation frame, possibly before startEphemeral.
func (n *Node) ephemeralInvalidated(item *mesh.Invalidation) {}
