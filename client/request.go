package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"waggle/client/internal/jsonerr"
)

// sendJSON encodes the request, if there is one, and decodes the response.
func (c *Client) sendJSON(ctx context.Context, k call, request, response any) error {
	if request != nil {
		var body bytes.Buffer
		encoder := json.NewEncoder(&body)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(request); err != nil {
			return fmt.Errorf("encode request to %s: %w", k.path, jsonerr.Encoding(err))
		}
		k.body = body.Bytes()
	}
	_, err := c.doJSON(ctx, k, response)
	return err
}

// Page is part of a listing. If Truncated, pass NextAfter to get the next part.
type Page[T any] struct {
	Rows      []T    `json:"rows"`
	Truncated bool   `json:"truncated"`
	NextAfter string `json:"nextAfter"`
	// Unreadable counts the jobs that ListJobs could not filter, for lack of a key or an object store.
	Unreadable int `json:"unreadable,omitempty"`
}

func orNull(payload json.RawMessage) json.RawMessage {
	if payload == nil {
		return json.RawMessage("null")
	}
	return payload
}
