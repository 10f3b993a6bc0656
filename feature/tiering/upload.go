package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
)

// The segments and body bytes of one transaction. Retention waits for its locks.
const batchRows, batchBytes = 500, 2 << 20

var errNotStored = errors.New("the store does not return an object that it has accepted; " +
	"check that the store and any proxy have read-after-write consistency")

// tier moves one object's worth of a queue's bodies.
func (m *Mover) tier(ctx context.Context, state *store.State, q queue) (outcome, error) {
	if err := m.probe(ctx, state); err != nil {
		return outcome{}, err
	}

	// A slow upload leaves half of the memory to reads.
	p, err := newPlan(ctx, m.db, q, min(maxObjectSize, m.objects.Transfers().Size()/2))
	if err != nil {
		return outcome{}, fmt.Errorf("choose bodies: %w", err)
	}

	var moved map[store.Key]bool
	if len(p.bodies) > 0 {
		bucket, err := confirmStore(ctx, m.db, m.fenced, m.objects.Store(), state)
		if err != nil {
			return outcome{}, err
		}
		object := store.Object{Name: objectName(state.Owned[0], q.ID, state.Now), Queue: q.ID, Size: p.size}
		references, err := m.upload(ctx, bucket, object, p.bodies)
		if errors.Is(err, store.ErrQueueChanged) {
			return outcome{more: true}, nil // the next round reads the options again
		}
		if err != nil {
			return outcome{}, err
		}
		moved, err = replace(ctx, m.fenced, store.Replacement{Object: object, Segments: references})
		if err != nil {
			return outcome{}, err
		}
	}

	if err := store.Advance(ctx, m.fenced, p.progressAfter(moved)); err != nil {
		return outcome{}, fmt.Errorf("store progress: %w", err)
	}
	isStuck := len(p.bodies) > 0 && len(moved) == 0
	if isStuck {
		m.tasks[q.ID].retryAt = time.Now().Add(Every)
	}
	return outcome{moved: int64(len(moved)), more: !isStuck && len(p.progress) > 0}, nil
}

// probe tries a few bytes after a failed upload. Otherwise each attempt of each queue during an outage would read a
// whole object from the database, and leave a row for the delete delay.
func (m *Mover) probe(ctx context.Context, state *store.State) error {
	if !m.uploadFailed {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	name := objectstore.CheckFolder + state.Owned[0]
	if err := putReadable(ctx, m.objects.Store(), name, []byte("waggle probe\n")); err != nil {
		return err
	}
	m.uploadFailed = false
	_ = m.objects.Store().Delete(ctx, name) // uploads do not depend on it, and the next probe has the same name
	return nil
}

// upload writes the object, and returns the references to it. A body that was removed meanwhile leaves zeros.
func (m *Mover) upload(ctx context.Context, bucket *confirmedStore, object store.Object, bodies []store.Candidate,
) ([]store.Segment, error) {
	hold := m.objects.Transfers().NewHold()
	defer hold.Release()
	if err := hold.Resize(ctx, object.Size, requestTimeout); err != nil {
		return nil, fmt.Errorf("wait for --object-memory-bytes: %w", err)
	}

	data := make([]byte, object.Size)
	segments := make([]store.Segment, len(bodies))
	rest := data
	for i, body := range bodies {
		segments[i] = store.Segment{Key: body.Key, Body: rest[:body.Size]}
		rest = rest[body.Size:]
	}
	if err := store.ReadBodies(ctx, m.db, segments); err != nil {
		return nil, fmt.Errorf("read bodies: %w", err)
	}

	references := slices.DeleteFunc(refer(object.Name, segments), func(s store.Segment) bool { return s.Version == 0 })
	if len(references) == 0 {
		return nil, nil
	}
	if err := put(ctx, m.fenced, bucket, object, store.AnyVersion, data); err != nil {
		m.uploadFailed = !errors.Is(err, store.ErrQueueChanged)
		return nil, err
	}
	m.uploads.Inc()
	m.uploadedBytes.Add(float64(object.Size))
	return references, nil
}

// refer returns the references for segments whose bodies follow each other in an object.
func refer(object string, segments []store.Segment) []store.Segment {
	runLengths := map[int64]int64{}
	for _, s := range segments {
		runLengths[s.Partition] += int64(len(s.Body))
	}

	references := make([]store.Segment, len(segments))
	var position, runStart int64
	for i, s := range segments {
		if i > 0 && s.Partition != segments[i-1].Partition {
			runStart = position
		}
		to := objectref.To(object, position, s.Format, s.Body)
		to.RunStart = runStart
		to.RunEnd = runStart + runLengths[s.Partition]
		position = to.End()

		references[i] = store.Segment{
			Key: s.Key, Version: s.Version, Format: objectref.Format, Body: to.Encode(), StoredBytes: to.Length,
		}
	}
	return references
}

// put registers an object and then uploads it, so that an abandoned upload is deleted like any unused object.
// The version is as for store.InsertObject.
func put(
	ctx context.Context, w store.Writer, bucket *confirmedStore, object store.Object, version int64, data []byte,
) error {
	if _, err := store.InsertObject(ctx, w, object, version, bucket.Location()); err != nil {
		return fmt.Errorf("register an object: %w", err)
	}
	return putReadable(ctx, bucket, object.Name, data)
}

// putReadable uploads data and reads its last byte, because the database is about to give up the only other copy.
func putReadable(ctx context.Context, bucket objectstore.Store, name string, data []byte) error {
	size := int64(len(data))
	transfer, cancel := transferContext(ctx, size)
	defer cancel()
	if err := bucket.Put(transfer, name, data); err != nil {
		return fmt.Errorf("upload: %w", err)
	}

	isStored, err := hasFullLength(ctx, bucket, store.Object{Name: name, Size: size})
	if err != nil {
		return fmt.Errorf("read a new object: %w", err)
	}
	if !isStored {
		return errNotStored
	}
	return nil
}

// replace writes all references to an object in short transactions, and returns the segments that have changed.
func replace(ctx context.Context, w store.Writer, all store.Replacement) (map[store.Key]bool, error) {
	changed := map[store.Key]bool{}
	parts := batches(all.Segments)
	for i, segments := range parts {
		part := all
		part.Segments = segments
		part.IsLast = i == len(parts)-1

		keys, err := store.Replace(ctx, w, part)
		if err != nil {
			return nil, fmt.Errorf("write references: %w", err)
		}
		for _, key := range keys {
			changed[key] = true
		}
	}
	return changed, nil
}

// batches splits references into transactions. A larger body than batchBytes is alone.
func batches(references []store.Segment) (parts [][]store.Segment) {
	for len(references) > 0 {
		count := 1
		size := references[0].StoredBytes
		for count < min(len(references), batchRows) && size+references[count].StoredBytes <= batchBytes {
			size += references[count].StoredBytes
			count++
		}
		parts = append(parts, references[:count])
		references = references[count:]
	}
	return parts
}
