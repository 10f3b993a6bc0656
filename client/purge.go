package client

import (
	"context"
	"net/http"
	"time"
)

// purgeTimeout is longer than a broker works on one purge.
const purgeTimeout = 6 * time.Minute

// PurgeQueue removes all messages of a queue and returns their number. Options, consumer groups and dead letters stay. A request whose
// response is lost is not retried, because that would also remove newer messages.
func (c *Client) PurgeQueue(ctx context.Context, queue string) (int64, error) {
	body, err := appendField(nil, `{"queue":`, queue)
	if err != nil {
		return 0, err
	}
	var got struct {
		Purged int64 `json:"purged"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/purge", body: append(body, '}'), key: queue, once: true, timeout: purgeTimeout}
	_, err = c.doJSON(ctx, k, &got)
	return got.Purged, err
}
