package api

import (
	"bytes"
	"encoding/json"

	"waggle/api/internal/web"
	"waggle/client"
	"waggle/internal/domain/audit"
)

// replayOutbox refuses unknown fields, because a misspelled filter would replay too many rows.
func (s *connectorHandlers) replayOutbox(x *web.Exchange, body []byte) error {
	if x.R.URL.RawQuery != "" {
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

	result, err := s.connectors.ReplayOutbox(x.Context(), x.Names[0], replay)
	if !replay.DryRun {
		replay.Cursor = ""
		recordOutbox(x, "outbox.replay", result.Replayed, audit.Values{"selection": replay}, err)
	}
	return answerResult(x, result, err)
}
