package client

import (
	"context"
	"net/http"
	"net/url"

	"waggle/internal/domain/queuesize"
)

// QueueSize describes the size of a queue and what keeps it from shrinking. It has a field for each member in "Reading
// sizes" of docs/operate/retention.md, such as StoredBytes, Full and Holders.
type QueueSize = queuesize.Report

// QueueSize returns the size of a queue as it was last counted. The error matches ErrNotFound if there is no such
// queue, and ErrUnsupported if the broker is too old.
func (c *Client) QueueSize(ctx context.Context, queue string) (QueueSize, error) {
	var got QueueSize
	path := "/api/v1/status/size?queue=" + url.QueryEscape(queue)
	_, err := c.doJSON(ctx, call{method: http.MethodGet, path: path, key: queue}, &got)
	return got, err
}
