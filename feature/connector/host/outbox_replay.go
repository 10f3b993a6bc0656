package host

import (
	"context"
	"net/http"

	"waggle/client"
	"waggle/feature"
	"waggle/internal/storage/migration"
)

// ReplayOutbox does one part of a replay of an outbox's sent rows.
func (h *Host) ReplayOutbox(
	ctx context.Context, name string, replay client.OutboxReplay,
) (client.OutboxReplayResult, error) {
	relay := h.current.Load().relays[name]
	if relay == nil {
		const detail = "there is no such outbox; see `waggle connector list`"
		return client.OutboxReplayResult{}, feature.Refuse(http.StatusNotFound, "outbox_not_found", detail)
	}
	if err := h.env.DB.RequireStep(ctx, migration.Outbox); err != nil {
		return client.OutboxReplayResult{}, err
	}
	return relay.Replay(ctx, replay)
}
