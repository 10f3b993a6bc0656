package admin

import (
	"context"
	"errors"
	"time"

	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// These bound the waits of one request for the object store. The first is for a response that is about the bodies, and
// the second for one that is useful without them.
const (
	bodyWait       = 4 * time.Second
	decorationWait = time.Second
)

// WithObjects lets the reader read tiered bodies. With nil, they are reported as unavailable.
func (r *Reader) WithObjects(objects *objectread.Reader) *Reader {
	with := *r
	with.objects = objects
	return &with
}

// Objects returns what WithObjects has set, for other scans of the log.
func (r *Reader) Objects() *objectread.Reader { return r.objects }

// bodyReader resolves references for one request. It must not be used inside a transaction.
type bodyReader struct {
	objects *objectread.Reader
	// remaining is how much longer it may wait.
	remaining time.Duration
}

func (r *Reader) bodies(wait time.Duration) *bodyReader {
	return &bodyReader{objects: r.objects, remaining: wait}
}

// resolve replaces references with their bodies, and returns the failure of each segment or nil.
func (b *bodyReader) resolve(ctx context.Context, segments []pg.Segment) []*objectread.Error {
	failures := make([]*objectread.Error, len(segments))
	if b.remaining <= 0 {
		for i := range segments {
			if !b.objects.ResolveCached(&segments[i].Body, objectread.Random) {
				failures[i] = &objectread.Error{Err: context.DeadlineExceeded}
			}
		}
		return failures
	}

	bodies := make([]*[]byte, len(segments))
	for i := range segments {
		bodies[i] = &segments[i].Body
	}

	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, b.remaining)
	defer cancel()
	for i, err := range b.objects.Resolve(ctx, bodies, objectread.Random) {
		failures[i], _ = errors.AsType[*objectread.Error](err)
	}
	b.remaining -= time.Since(began)
	return failures
}

// resolveOne replaces a segment's reference with its body.
func (r *Reader) resolveOne(ctx context.Context, stored *pg.Segment, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	return r.objects.ResolveOne(ctx, &stored.Body, objectread.Random)
}

// clientText returns what a client may be told of a failure, which may be nil.
func clientText(failure *objectread.Error) string {
	if failure == nil {
		return ""
	}
	return failure.Cause().Error()
}

// isUnreadable reports whether an error concerns only the body of a message that exists.
func isUnreadable(err error) bool {
	_, isTiered := errors.AsType[*objectread.Error](err)
	return isTiered || errors.Is(err, ErrUndecodable)
}
