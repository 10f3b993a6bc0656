package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"waggle/feature/connector"
	"waggle/feature/connector/archive/store"
)

// maxExtendedTimeout bounds the time of an object that was planned with a larger objectBytes.
const maxExtendedTimeout = 15 * time.Minute

// errCut ends an attempt that has cut its plan. A later attempt writes the shorter object.
var errCut = errors.New("the object has been cut")

// uploadError is a failure of the store, which other partitions would meet too.
type uploadError struct{ error }

// upload returns nil once the object's range can be completed.
func (a *Archiver) upload(ctx context.Context, lease *store.Lease, p store.Partition, o *object) error {
	plan := p.Plan
	if plan.Name == "" {
		plan = store.Plan{
			Name: a.objectName(p, p.Start, o.end), Start: p.Start, End: o.end, Bytes: int64(o.body.Len()), Sum: o.sum(),
		}
	}
	if err := lease.Plan(ctx, plan); err != nil {
		return fmt.Errorf("record the object's range: %w", err)
	}

	content := connector.Object{Name: plan.Name, ContentType: o.format.contentType, Body: o.body.Bytes()}
	if !p.IsCut() {
		content.KeepExisting = o.sum() != plan.Sum
		content.IfAbsent = !content.KeepExisting
	}
	err := a.put(ctx, lease, p, o, content)

	// The only upload of a new plan was refused, so the next attempt is free to use other settings.
	if p.Plan.Name == "" && refusalOf(err) != nil {
		if err := lease.Drop(ctx); err != nil {
			return fmt.Errorf("drop the refused object: %w", err)
		}
	}

	// A database that was restored has forgotten any cut, so an existing object is not known to be complete.
	if errors.Is(err, connector.ErrObjectExists) {
		content.IfAbsent = false
		err = a.put(ctx, lease, p, o, content)
	}
	if err != nil {
		return a.resolveFailure(ctx, lease, p, o, err)
	}

	a.uploaded()
	return nil
}

// put uploads under the planned name. If that is refused and the prefix has changed since, it uses the new prefix.
func (a *Archiver) put(
	ctx context.Context, lease *store.Lease, p store.Partition, o *object, content connector.Object,
) error {
	timeout := a.timeoutFor(p, o)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// The deadline is set first, so it passes before the lease does, even if this broker freezes.
	if !p.IsCut() && a.couldUndoCut(content, timeout) {
		if err := lease.Hold(ctx, timeout); err != nil {
			return fmt.Errorf("hold the partition during the upload: %w", err)
		}
	}

	err := a.Bucket.Put(ctx, content)
	moved := a.pathOf(p, path.Base(content.Name))
	if refusal := refusalOf(err); refusal == nil || refusal.TooLarge || moved == content.Name {
		return err
	}

	content.Name = moved
	return a.Bucket.Put(ctx, content)
}

// couldUndoCut reports whether an upload has no condition, or may outlast the wait that follows a cut.
func (a *Archiver) couldUndoCut(content connector.Object, timeout time.Duration) bool {
	conditional := content.IfAbsent || content.KeepExisting
	return !conditional || timeout > a.Destination.Timeout()
}

// timeoutFor gives an interrupted object the timeout once for each objectBytes that it holds. An upload that timed out
// may still succeed, so the object cannot be made smaller.
func (a *Archiver) timeoutFor(p store.Partition, o *object) time.Duration {
	timeout := a.Destination.Timeout()
	if p.Plan.Name == "" {
		return timeout
	}

	extended := float64(timeout) * float64(o.lines) / float64(a.Destination.ObjectSize())
	return max(timeout, time.Duration(min(extended, float64(maxExtendedTimeout))))
}

// resolveFailure applies the remedy that the operator has chosen for an object that is too large, or else names the
// remedies. It returns nil if the object is to be skipped.
func (a *Archiver) resolveFailure(
	ctx context.Context, lease *store.Lease, p store.Partition, o *object, failure error,
) error {
	if errors.Is(failure, store.ErrLost) {
		return failure
	}
	if refusal := refusalOf(failure); refusal == nil || !refusal.TooLarge {
		return uploadError{failure}
	}

	switch {
	case p.Cursor >= o.end && p.IsCut():
		return a.putEmpty(ctx, lease, p, o)
	case p.Cursor >= o.end:
		o.messages = 0
		return nil
	case o.messages == 1:
		const format = "the message at offset %d takes %d bytes when compressed: %w; raise the store's limit on " +
			"uploads, or skip the message by seeking this partition of the group %s to offset %d"
		return fmt.Errorf(format, o.first, o.body.Len(), failure, a.Group, o.end)
	case o.lines > a.Destination.ObjectSize() && p.Plan.Name != "":
		return a.cut(ctx, lease, p, o)
	default:
		const format = "%w; it has %d bytes, or %d before compression: lower objectBytes, or raise the store's limit"
		return uploadError{fmt.Errorf(format, failure, o.body.Len(), o.lines)}
	}
}

// cut shortens the plan to its first message, so that it never has to be cut again. It returns errCut.
func (a *Archiver) cut(ctx context.Context, lease *store.Lease, p store.Partition, o *object) error {
	p.Plan.End = o.first + 1
	short, err := a.read(ctx, p, 0)
	if err != nil {
		return fmt.Errorf("read messages: %w", err)
	}

	if err := lease.Cut(ctx, short.end, int64(short.body.Len()), short.sum()); err != nil {
		return fmt.Errorf("cut the object: %w", err)
	}
	return errCut
}

// putEmpty replaces a cut object whose message is skipped, because the store may still hold the whole range.
func (a *Archiver) putEmpty(ctx context.Context, lease *store.Lease, p store.Partition, o *object) error {
	p.Plan.End = p.Plan.Start
	empty, err := a.read(ctx, p, 0)
	if err != nil {
		return fmt.Errorf("compress: %w", err)
	}

	content := connector.Object{Name: p.Plan.Name, ContentType: o.format.contentType, Body: empty.body.Bytes()}
	if err := a.put(ctx, lease, p, empty, content); err != nil {
		return uploadError{err}
	}
	o.messages = 0
	return nil
}

// refusalOf returns nil unless the error proves that an upload stored nothing.
func refusalOf(err error) *connector.RefusedError {
	refusal, _ := errors.AsType[*connector.RefusedError](err)
	return refusal
}
