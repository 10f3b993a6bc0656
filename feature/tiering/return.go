package tiering

import (
	"context"
	"errors"
	"fmt"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectread"
	"waggle/internal/storage/objectref"
)

// returnNext brings the bodies of a queue's next object back. Damage is reported at the end of a pass over the objects,
// so that it does not hold up the intact ones.
func (m *Mover) returnNext(ctx context.Context, queue int64, t *task) (outcome, error) {
	object, err := store.NextObject(ctx, m.db, queue, t.returnedTo)
	if err != nil {
		return outcome{}, fmt.Errorf("list objects: %w", err)
	}
	if object == nil {
		damage := t.damage
		t.returnedTo = 0
		t.damage = nil
		return outcome{}, errors.Join(damage, store.FinishReturn(ctx, m.fenced, queue))
	}

	references, err := store.References(ctx, m.db, object.Name)
	if err != nil {
		return outcome{}, fmt.Errorf("read references: %w", err)
	}
	var result outcome
	for _, batch := range batches(references) {
		segments, err := m.download(ctx, batch, t)
		if err != nil {
			return result, err
		}
		changed, err := store.Return(ctx, m.fenced, queue, segments)
		if err != nil {
			return result, fmt.Errorf("write bodies: %w", err)
		}
		result.moved += int64(len(changed))
	}

	t.returnedTo = object.ID
	result.more = true
	return result, nil
}

// download returns the segments as they were before they moved. It leaves out damaged ones, and notes them in t.
func (m *Mover) download(ctx context.Context, references []store.Segment, t *task) ([]store.Segment, error) {
	bodies := make([]*[]byte, len(references))
	for i, r := range references {
		bodies[i] = &r.Body
	}
	failures := m.objects.Resolve(ctx, bodies, objectread.Sequential)

	var segments []store.Segment
	for i, r := range references {
		if failures != nil && failures[i] != nil {
			failure, ok := errors.AsType[*objectread.Error](failures[i])
			if !ok || !failure.Damaged {
				return nil, failures[i]
			}
			t.damage = fmt.Errorf("%w; `waggle objects verify` lists the offsets", failure)
			continue
		}

		to, err := objectref.Parse(r.Body)
		if err != nil {
			return nil, err
		}
		segments = append(segments, store.Segment{Key: r.Key, Version: r.Version, Format: to.Format, Body: *bodies[i]})
	}
	return segments, nil
}
