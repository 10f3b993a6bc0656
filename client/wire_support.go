package client

import (
	"context"
	"fmt"
	"time"
)

// finalizedFor is how long a report of a finalized database is trusted. A rollback takes longer: it stops all brokers,
// runs `waggle migrate down` and starts older ones.
const finalizedFor = time.Second

var errWireUnsupported = fmt.Errorf("binary payloads and Wire are %w: nothing was stored; "+
	"upgrade all brokers, then run `waggle migrate finalize`", ErrUnsupported)

// requireWire returns an error unless every broker of the cluster understands the wire object. Releases up to 0.3.0
// would ignore it, and cannot run on a finalized database.
func (c *Client) requireWire(ctx context.Context) error {
	if at := c.finalizedAt.Load(); at != nil && time.Since(*at) < finalizedFor {
		return nil
	}

	finalized, err := c.SupportsDelay(ctx)
	if err != nil {
		return err
	}
	if !finalized {
		return errWireUnsupported
	}

	c.finalizedAt.Store(new(time.Now()))
	return nil
}
