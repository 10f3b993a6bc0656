package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// JobPlace names a leased job.
type JobPlace struct {
	// PartitionID is that of the Message.
	PartitionID string `json:"partitionId"`
	// Offset is that of the Message.
	Offset int64 `json:"offset"`
}

// JobProgress is what a consumer reports of a leased job.
type JobProgress struct {
	JobPlace
	// Value is JSON of at most 4 KiB. It replaces the job's earlier progress.
	Value json.RawMessage `json:"value"`
}

// Renewal is the response to ExtendJobs.
type Renewal struct {
	Extension
	// Cancelled are the jobs of the lease whose handlers should stop. Any negative ack settles them.
	Cancelled []JobPlace `json:"cancelled"`
	// ProgressDropped says that the group cannot store progress; see GroupSettings.HistorySeconds.
	ProgressDropped bool `json:"-"`
}

// jobExtender is the optional part of a Direct that serves ExtendJobs.
type jobExtender interface {
	ExtendJobs(ctx context.Context, lease string, d time.Duration, progress []JobProgress) (Renewal, error)
}

// ExtendJobs is Extend that also stores the progress of up to 1,000 of the lease's jobs, and finds its cancelled ones.
func (c *Client) ExtendJobs(
	ctx context.Context, lease string, d time.Duration, progress []JobProgress,
) (Renewal, error) {
	if direct, ok := c.config.Direct.(jobExtender); ok {
		return direct.ExtendJobs(ctx, lease, d, progress)
	}
	if c.config.Direct != nil {
		extension, err := c.config.Direct.Extend(ctx, lease, d)
		return Renewal{Extension: extension, ProgressDropped: len(progress) > 0}, err
	}

	body, err := marshalUnescaped(struct {
		Seconds  int64         `json:"seconds"`
		Progress []JobProgress `json:"progress,omitempty"`
	}{max(1, int64(d/time.Second)), progress})
	if err != nil {
		return Renewal{}, fmt.Errorf("encode progress: %w", err)
	}

	var renewal Renewal
	path := "/api/v1/lease/" + url.PathEscape(lease) + "/extend"
	k := call{method: http.MethodPost, path: path, body: body, key: lease, messages: true}
	response, err := c.doJSON(ctx, k, &renewal)
	if err != nil {
		return Renewal{}, err
	}

	renewal.ProgressDropped = response.warnsOf("progress")
	return renewal, nil
}

// marshalUnescaped is json.Marshal without the escapes for HTML, which could take a value over its size limit.
func marshalUnescaped(value any) ([]byte, error) {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return bytes.TrimSuffix(encoded.Bytes(), []byte("\n")), nil
}

// warnsOf reports whether the broker has dropped or ignored a field of the request.
func (a *answer) warnsOf(field string) bool {
	return slices.ContainsFunc(a.warnings, func(warning string) bool {
		return strings.Contains(warning, `field "`+field+`"`)
	})
}

// markDroppedResults copies the response's warning to the acks that it can concern.
func (a *answer) markDroppedResults(acks []Ack, results []AckResult) {
	if !a.warnsOf("result") {
		return
	}
	for i := range min(len(acks), len(results)) {
		results[i].ResultDropped = acks[i].Result != nil
	}
}
