package host

import (
	"context"
	"net/http"

	"waggle/client"
	"waggle/feature"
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
	return relay.Replay(ctx, replay)
}
