package client

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"
)

// DeadLetterSearch selects dead letters by their content.
type DeadLetterSearch struct {
	// Queue and Group are names, or empty for all.
	Queue, Group string
	// Contains is a part of the error, payload, key, transaction ID, or a header, of up to 4,096 bytes. Case matters.
	Contains string
	// After is the NextAfter of the previous result.
	After string
	// Limit is the most dead letters to return. The default is 100.
	Limit int
	// Task, unless it is empty, is the value of the header waggle-task. It is not the queue's label of that name.
	Task string
}

// FoundDeadLetters is what one scan found, and how far it came.
type FoundDeadLetters struct {
	// Messages are the matches, newest failure first. There can be none although NextAfter is set.
	Messages []DeadLetterMessage `json:"messages"`
	// Scanned counts the dead letters that were examined.
	Scanned int64 `json:"scanned"`
	// Unreadable counts those that the broker could not decrypt.
	Unreadable int64 `json:"unreadable"`
	// NextAfter continues the scan. It is empty once the oldest dead letter has been examined.
	NextAfter string `json:"nextAfter"`
}

// SearchDeadLetters scans a bounded part of the dead letters.
func (a *Admin) SearchDeadLetters(ctx context.Context, search DeadLetterSearch) (FoundDeadLetters, error) {
	query := url.Values{}
	set(query, "queue", search.Queue)
	set(query, "consumerGroup", search.Group)
	set(query, "containsBase64", base64.StdEncoding.EncodeToString([]byte(search.Contains)))
	set(query, "after", search.After)
	if search.Limit > 0 {
		query.Set("limit", strconv.Itoa(search.Limit))
	}

	path := "/api/v1/resources/dead-letters"
	if search.Task != "" {
		path += "/by-task"
		query.Set("task", search.Task)
	}

	var found FoundDeadLetters
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path + "?" + query.Encode()}, &found)
	if search.Task != "" {
		err = explainMissingRoute("listing dead letters by task", err)
	}
	return found, err
}
