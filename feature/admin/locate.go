package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/wireid"
	deferred "waggle/feature/admin/internal/deferred/store"
)

// MessageByID returns nil unless the tenant has the message, and its ID encodes its position or that is recorded.
func (r *Reader) MessageByID(ctx context.Context, tenant, id uuid.UUID) (*Message, error) {
	if place, ok := wireid.ParseMessage(id); ok {
		m, err := r.message(ctx, tenant, r.ids.Partition(place.Partition), id.String(), r.readByID)
		if m != nil || err != nil {
			return m, err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	recorded, err := deferred.FindPlace(ctx, r.db, tenant, id)
	if err != nil {
		return nil, failed("find message", err)
	}
	if recorded.Partition == 0 {
		return nil, nil
	}

	read := func(ctx context.Context, m *Message, at *place, _ string) (int64, error) {
		return r.readAt(ctx, m, at, recorded.Offset, &id)
	}
	return r.message(ctx, tenant, r.ids.Partition(recorded.Partition), id.String(), read)
}

// recordedOffset returns the offset in the partition that is recorded for a message ID, or -1.
func (r *Reader) recordedOffset(ctx context.Context, tenant uuid.UUID, partition int64, id uuid.UUID) (int64, error) {
	recorded, err := deferred.FindPlace(ctx, r.db, tenant, id)
	if err != nil || recorded.Partition != partition {
		return -1, err
	}
	return recorded.Offset, nil
}
