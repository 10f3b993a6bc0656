package outbox

import (
	"context"

	"waggle/broker"
	"waggle/feature/outbox/store"
)

// Preview returns the messages that a row becomes, or why it fails. It uses no table.
func (r *Relay) Preview(ctx context.Context, row *store.Row) ([]broker.PushItem, error) {
	state := &run{Relay: r, patterns: compile(r.Config.Routes)}

	// transformRows stops early if the routes take long, and continues with the next call.
	for len(state.missingResults(row)) > 0 {
		if _, err := state.transformRows(ctx, []*store.Row{row}); err != nil {
			return nil, err
		}
	}
	return state.messagesOf(row)
}
