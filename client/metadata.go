package client

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
)

// appendMetadata appends the item's key, headers and schema version.
func appendMetadata(dst []byte, item *Item) (_ []byte, err error) {
	if item.Key != "" {
		if dst, err = appendField(dst, `,"key":`, item.Key); err != nil {
			return nil, fmt.Errorf("key: %w", err)
		}
	}
	separator, end := `,"headers":{`, ""
	for name, value := range item.Headers {
		if dst, err = appendField(dst, separator, name); err == nil {
			dst, err = appendField(dst, ":", value)
		}
		if err != nil {
			return nil, fmt.Errorf("header %q: %w", name, err)
		}
		separator, end = ",", "}"
	}
	dst = append(dst, end...)
	if item.SchemaVersion > 0 {
		dst = strconv.AppendUint(append(dst, `,"schemaVersion":`...), uint64(item.SchemaVersion), 10)
	}
	return dst, nil
}

// VersionCount is what a consumer group has left of one schema version. Version 0 stands for messages without one.
type VersionCount struct {
	SchemaVersion uint32 `json:"schemaVersion"`
	Group         string `json:"consumerGroup"`
	Pending       int64  `json:"pending"`
	DeadLetters   int64  `json:"deadLetters"`
}

// Versions counts a queue's unconsumed messages and dead letters, sorted by schema version and group. A version that is not listed
// has none. The broker reads the whole backlog for this.
func (c *Client) Versions(ctx context.Context, queue string) ([]VersionCount, error) {
	totals := []VersionCount{}
	for query := (url.Values{"queue": {queue}}); ; {
		var page struct {
			Versions []VersionCount `json:"versions"`
			Next     string         `json:"next"`
		}
		if _, err := c.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/status/versions?" + query.Encode(), key: queue}, &page); err != nil {
			return nil, err
		}
		for _, count := range page.Versions {
			i, found := slices.BinarySearchFunc(totals, count, func(a, b VersionCount) int {
				return cmp.Or(cmp.Compare(a.SchemaVersion, b.SchemaVersion), cmp.Compare(a.Group, b.Group))
			})
			if !found {
				totals = slices.Insert(totals, i, count)
				continue
			}
			totals[i].Pending += count.Pending
			totals[i].DeadLetters += count.DeadLetters
		}
		if page.Next == "" {
			return totals, nil
		}
		query.Set("cursor", page.Next)
	}
}
