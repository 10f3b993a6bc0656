package client

import (
	"context"
	"net/http"
)

// UnmarkQueue removes the mark that a queue gets when Kafka clients use it, and reports whether it had one. Its idle
// partitions are then cleaned up again, and its keyPartitions may shrink. The error matches ErrConflict while the
// queue has Kafka offsets or recent Kafka producers.
func (a *Admin) UnmarkQueue(ctx context.Context, queue string) (bool, error) {
	body, err := appendField(nil, `{"queue":`, queue)
	if err != nil {
		return false, err
	}

	var got struct {
		Unmarked bool `json:"unmarked"`
	}
	k := call{method: http.MethodPost, path: "/api/v1/unmark", body: append(body, '}'), key: queue}
	_, err = a.client.doJSON(ctx, k, &got)
	return got.Unmarked, err
}
