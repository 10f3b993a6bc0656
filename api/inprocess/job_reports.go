package inprocess

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/api"
	"waggle/broker"
	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/jsonscan"
)

// maxProgressReports is the limit that the HTTP API has.
const maxProgressReports = 1000

// ExtendJobs serves the client's method of that name.
func (d Direct) ExtendJobs(
	ctx context.Context, lease string, by time.Duration, progress []client.JobProgress,
) (client.Renewal, error) {
	reports, err := convertProgress(progress)
	if err != nil {
		return client.Renewal{}, failure("extend", http.StatusBadRequest, err)
	}

	extended, found, err := d.Broker.ExtendJobs(ctx, d.Tenant, lease, max(seconds(by), 1), reports)
	if err != nil {
		return client.Renewal{}, failure("extend", http.StatusInternalServerError, err)
	}

	renewal := client.Renewal{Extension: extensionOf(lease, extended), ProgressDropped: found.ProgressDropped}
	for _, job := range found.Cancelled {
		renewal.Cancelled = append(renewal.Cancelled, client.JobPlace(job))
	}
	return renewal, nil
}

func convertProgress(progress []client.JobProgress) ([]jobinfo.Progress, error) {
	if len(progress) > maxProgressReports {
		return nil, fmt.Errorf("progress must have at most %d entries", maxProgressReports)
	}

	reports := make([]jobinfo.Progress, len(progress))
	for i, reported := range progress {
		if uuid.Validate(reported.PartitionID) != nil || reported.Offset < 0 {
			return nil, fmt.Errorf("progress[%d] needs the partitionId and offset of a popped message", i)
		}

		value, err := copyJSON(reported.Value, jobinfo.MaxProgressBytes)
		if err != nil {
			return nil, fmt.Errorf("progress[%d].value %w", i, err)
		}
		reports[i] = jobinfo.Progress{Ref: jobinfo.Ref(reported.JobPlace), Value: value}
	}
	return reports, nil
}

// convertResult returns an empty text for no result, or for null.
func convertResult(result *json.RawMessage) (string, error) {
	if result == nil {
		return "", nil
	}

	text, err := copyJSON(*result, jobinfo.MaxResultBytes)
	switch {
	case err != nil:
		return "", fmt.Errorf("result %w", err)
	case text == "null":
		return "", nil
	}
	return text, nil
}

func (d Direct) admitResults(ctx context.Context, acks []broker.AckItem) error {
	err := api.AdmitResults(ctx, d.Broker, acks)
	switch {
	case errors.Is(err, api.ErrLargeResult):
		return failure("ack", http.StatusBadRequest, err)
	case err != nil:
		return failure("ack", http.StatusInternalServerError, err)
	}
	return nil
}

// copyJSON takes nil for null, as encoding/json does.
func copyJSON(value json.RawMessage, limit int) (string, error) {
	if value == nil {
		return "null", nil
	}
	if len(value) > limit || jsonscan.Check(value) != nil {
		return "", fmt.Errorf("must be at most %d bytes of valid JSON", limit)
	}
	if err := jobinfo.CheckNesting(value); err != nil {
		return "", err
	}
	return string(bytes.TrimSpace(value)), nil
}
