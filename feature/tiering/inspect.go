package tiering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

// contents is an object compared with its references.
type contents struct {
	isMissing bool
	// intact has the segments as they were before they moved, and lost the other references.
	intact, lost []store.Segment
}

// inspect downloads a whole object, past every cache.
func inspect(ctx context.Context, db *pg.DB, bucket objectstore.Store, object store.Object) (*contents, error) {
	data, err := getAll(ctx, bucket, object)
	found := &contents{isMissing: errors.Is(err, objectstore.ErrNotFound)}
	if err != nil && !found.isMissing {
		return nil, fmt.Errorf("read object %q: %w", object.Name, err)
	}

	// The references are read second, so an object that was rightly deleted meanwhile has none.
	references, err := store.References(ctx, db, object.Name)
	if err != nil {
		return nil, fmt.Errorf("read references: %w", err)
	}
	for _, s := range references {
		to, err := objectref.Parse(s.Body)
		if err != nil || to.End() > int64(len(data)) || !to.Matches(data[to.Position:to.End()]) {
			found.lost = append(found.lost, s)
			continue
		}
		s.Format = to.Format
		s.Body = data[to.Position:to.End()]
		found.intact = append(found.intact, s)
	}
	return found, nil
}

func getAll(ctx context.Context, bucket objectstore.Store, object store.Object) ([]byte, error) {
	ctx, cancel := transferContext(ctx, object.Size)
	defer cancel()

	stream, err := bucket.Get(ctx, object.Name, 0, object.Size)
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }()

	data := bytes.NewBuffer(make([]byte, 0, object.Size+bytes.MinRead))
	_, err = data.ReadFrom(io.LimitReader(stream, object.Size))
	return data.Bytes(), err
}

// eachUsedObject visits the objects that segments name, until visit fails.
func eachUsedObject(ctx context.Context, db *pg.DB, visit func(store.Object) error) error {
	for after := int64(0); ; {
		page, err := store.UsedObjects(ctx, db, after)
		if err != nil || len(page) == 0 {
			return err
		}

		for _, object := range page {
			if err := visit(object); err != nil {
				return err
			}
			after = object.ID
		}
	}
}
