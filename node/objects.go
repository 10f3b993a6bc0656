package node

import (
	"cmp"
	"context"
	"fmt"

	"go.uber.org/zap"

	"waggle/feature"
	"waggle/feature/directwrite"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
)

// minObjectMemory holds one full object for an upload, and as much again for reads.
const minObjectMemory = 32 << 20

func (c *Config) checkObjectMemory(refuse func(string, any, string)) {
	if c.ObjectMemoryBytes != 0 && c.ObjectMemoryBytes < minObjectMemory {
		refuse("object-memory-bytes", c.ObjectMemoryBytes, fmt.Sprintf("must be 0 or at least %d", minObjectMemory))
	}
}

// openObjects sets n.objects and n.uploads if there is a store. It checks the store in the background, because pushes
// and recent messages must be served whatever is wrong with the bucket.
func (n *Node) openObjects() {
	if n.config.ObjectStore == nil {
		return
	}

	n.objects = objectread.New(objectread.Config{
		Store:       n.config.ObjectStore,
		MemoryBytes: cmp.Or(n.config.ObjectMemoryBytes, n.memory.objects),
		Registerer:  n.registry,
	})
	n.parts.undo("object reader", func(context.Context) error {
		n.objects.Close()
		return nil
	})

	n.uploads = directwrite.New(feature.Env{DB: n.db, Logger: n.logger, Registerer: n.registry}, n.objects)
	uploads := n.parts.start("direct writes", n.uploads.Run)
	n.parts.undo("direct writes", uploads.stop)

	check := n.parts.start("object store check", n.probeObjectStore)
	n.parts.undo("object store check", check.stop)
}

// uploader returns nil without a store.
func (n *Node) uploader() objectref.Uploader {
	if n.uploads == nil {
		return nil
	}
	return n.uploads
}

func (n *Node) probeObjectStore(ctx context.Context) error {
	location := zap.String("location", n.config.ObjectStore.Location())
	err := objectstore.Check(ctx, n.config.ObjectStore)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		n.logger.Error("object store check failed", zap.String("code", "WG0966"), location, zap.Error(err))
	default:
		n.logger.Info("object store check passed", location)
	}
	return nil
}
