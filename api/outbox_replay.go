package api

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"

	"waggle/client"
	"waggle/feature"
	"waggle/internal/domain/audit"
)

// replayingConnectors are Connectors whose outboxes can relay sent rows again.
type replayingConnectors interface {
	// ReplayOutbox does one part of a replay. Its result has a cursor if more remains.
	ReplayOutbox(ctx context.Context, outbox string, replay client.OutboxReplay) (client.OutboxReplayResult, error)
}

// replayOutbox refuses unknown fields, because a misspelled filter would replay too many rows.
func (s *Server) replayOutbox(x *exchange, body []byte) error {
	outboxes, ok := s.parts.Connectors.(replayingConnectors)
	if !ok {
		return feature.Refuse(http.StatusNotFound, "outbox_not_found", "this broker has no outbox that can be replayed")
	}
	if x.r.URL.RawQuery != "" {
		return connectorFamily.invalidf("bad_query", "a replay takes no query parameters; put them in the JSON body")
	}
	if _, err := connectorFamily.object(body); err != nil {
		return err
	}

	var replay client.OutboxReplay
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&replay); err != nil {
		const format = "%.200v; the fields are topic, since and until (RFC 3339), ids (strings), dryRun, " +
			"replayId (a UUID) and cursor"
		return connectorFamily.invalidf("bad_body", format, err)
	}

	result, err := outboxes.ReplayOutbox(x.r.Context(), x.names[0], replay)
	if !replay.DryRun {
		replay.Cursor = ""
		x.recordOutbox("outbox.replay", result.Replayed, audit.Values{"selection": replay}, err)
	}
	return x.result(result, err)
}
