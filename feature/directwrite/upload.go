package directwrite

import (
	"context"
	"errors"
	"slices"

	"waggle/feature/tiering"
	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// Upload implements objectref.Uploader.
func (u *Uploader) Upload(ctx context.Context, queue, version, size int64, encode func() [][]byte) *objectref.Upload {
	period := u.currentPeriod()
	if period.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithCancel(pg.FailFast(ctx))
	defer cancel()
	ignorePeriod := context.AfterFunc(period, cancel)
	defer ignorePeriod()

	release, reserved := u.reserve(ctx, size)
	defer release()
	if !reserved {
		return nil
	}

	bodies := encode()
	data := join(bodies)
	if len(data) == 0 {
		return nil
	}
	object, err := u.put(ctx, queue, version, data)
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, store.ErrQueueChanged) {
			u.fail(err)
		}
		return nil
	}

	u.succeed()
	u.uploads.Inc()
	u.uploadedBytes.Add(float64(len(data)))
	finish := func() { u.finish(store.FinishedUpload{Object: object, IsStored: true}) }
	return &objectref.Upload{ID: object.ID, Name: object.Name, Stored: refer(object, bodies), Finish: finish}
}

// reserve waits for memory, which slows the producers down. release must be called in any case.
func (u *Uploader) reserve(ctx context.Context, size int64) (release func(), reserved bool) {
	ctx, cancel := context.WithTimeout(ctx, u.timing.memory)
	defer cancel()

	share, transfer := u.share.NewHold(), u.transfers.NewHold()
	release = func() {
		transfer.Release()
		share.Release()
	}
	fits := size <= u.transfers.Size()/4*3 // one object may exceed the share, but reads must go on
	reserved = fits && share.Acquire(ctx, size) == nil && transfer.Acquire(ctx, size) == nil
	return release, reserved
}

func (u *Uploader) put(ctx context.Context, queue, version int64, data []byte) (store.Object, error) {
	ctx, cancel := context.WithTimeout(ctx, u.timing.upload)
	defer cancel()

	destination, err := u.confirmed(ctx, false)
	if err != nil {
		return store.Object{}, err
	}
	object, err := destination.Register(ctx, queue, version, int64(len(data)))
	if err != nil {
		return object, err
	}
	if err := destination.Put(ctx, object.Name, data); err != nil {
		u.finish(store.FinishedUpload{Object: object})
		return object, storeError{err}
	}
	return object, nil
}

// confirmed returns the store once it is known to be the database's. With anew, no earlier result counts.
func (u *Uploader) confirmed(ctx context.Context, anew bool) (*tiering.Destination, error) {
	select {
	case u.confirming <- struct{}{}:
		defer func() { <-u.confirming }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	history := u.db.CurrentHistory()
	if !anew && u.destination != nil && u.history == history && u.destination.Age() < u.timing.confirm {
		return u.destination, nil
	}

	var err error
	u.history = history
	u.destination, err = tiering.Confirm(ctx, u.db, u.bucket)
	return u.destination, err
}

func staysInline(body []byte) bool { return len(body) <= objectref.MaxSize }

// join returns the contents of the object. It makes the bodies slices of that, so that they are in memory only once.
func join(bodies [][]byte) []byte {
	data := slices.Concat(slices.DeleteFunc(slices.Clone(bodies), staysInline)...)
	rest := data
	for i, body := range bodies {
		if !staysInline(body) {
			bodies[i], rest = rest[:len(body)], rest[len(body):]
		}
	}
	return data
}

// refer replaces the uploaded bodies with their references. The run of each is the whole object, so that another broker
// downloads it once for all partitions.
func refer(object store.Object, bodies [][]byte) [][]byte {
	var position int64
	for i, body := range bodies {
		if staysInline(body) {
			continue
		}

		to := objectref.To(object.Name, position, objectref.Format, body)
		to.RunStart = 0
		to.RunEnd = object.Size
		position = to.End()
		bodies[i] = to.Encode()
	}
	return bodies
}
