package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/broker/wireid"
)

// MessageByID returns nil unless the tenant has the message and its ID encodes its position. The IDs that timers and the spool assign do not.
func (r *Reader) MessageByID(ctx context.Context, tenant, id uuid.UUID) (*Message, error) {
	place, ok := wireid.ParseMessage(id)
	if !ok {
		return nil, nil
	}
	return r.message(ctx, tenant, r.ids.Partition(place.Partition), id.String(), r.readByID)
}
