package node

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"waggle/mesh"
)

const (
	// apiKeysFlag has no environment variable. Release 0.4.0 would ignore one, and serve without authentication.
	apiKeysFlag = "api-keys"
	// apiKeysQueue names the keys in an invalidation under the nil tenant. Earlier releases take it for an unknown
	// queue. Frames of version 1 carry neither the tenant nor the keys' version.
	apiKeysQueue = "waggle:api-keys"
)

// authenticates reports whether requests need a credential.
func (c *Config) authenticates() bool { return c.JWTEnabled || c.APIKeys }

// startAPIKeys loads the keys and keeps them current.
func (n *Node) startAPIKeys(ctx context.Context) error {
	if !n.config.APIKeys {
		return nil
	}
	if err := n.apiKeys.Load(ctx); err != nil {
		return &DatabaseError{fmt.Errorf("read API keys: %w", err)}
	}

	poll := n.parts.start("API keys", n.apiKeys.Run)
	n.parts.undo("API keys", poll.stop)
	uses := n.parts.start("uses of API keys", n.apiKeys.RecordUses)
	n.parts.undo("uses of API keys", uses.stop)
	return nil
}

// awaitsAPIKeys reports whether a broker that started during an outage can accept nothing at all. It must not become
// ready: a rolling update would replace the brokers that still know the keys.
func (n *Node) awaitsAPIKeys() bool {
	return n.config.APIKeys && !n.config.JWTEnabled && n.config.Connectors == nil && !n.apiKeys.Keys().Loaded()
}

func (n *Node) announceAPIKeys(version int64) {
	if n.mesh != nil {
		n.mesh.SendInvalidation(mesh.Invalidation{
			TenantKnown: true, Queue: apiKeysQueue, OptionsChanged: true, Version: version,
		})
	}
}

func (n *Node) hintAPIKeys(item *mesh.Invalidation) {
	if item.Tenant == uuid.Nil && item.Queue == apiKeysQueue {
		n.apiKeys.Hint(item.Version)
	}
}
