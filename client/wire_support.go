package client

import (
	"context"
	"fmt"
)

var errWireUnsupported = fmt.Errorf("binary payloads and Wire are %w: nothing was stored; "+
	"upgrade all brokers, then run `waggle migrate finalize`", ErrUnsupported)

// requireWire returns an error unless every broker of the cluster understands the wire object. Releases up to 0.3.0
// would ignore it, and cannot run on a finalized database. Finalizing cannot be undone, so one check is enough.
func (c *Client) requireWire(ctx context.Context) error {
	if c.finalized.Load() {
		return nil
	}

	finalized, err := c.SupportsDelay(ctx)
	if err != nil {
		return err
	}
	if !finalized {
		return errWireUnsupported
	}

	c.finalized.Store(true)
	return nil
}
