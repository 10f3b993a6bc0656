package api

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/tally"
)

// maxProgressReports bounds the progress of one lease extension.
const maxProgressReports = 1000

// readResult copies the result of an ack. Null is none.
func readResult(raw []byte) (string, error) { return readJobValue("result", raw) }

// readJobValue applies the limits of a result to a field.
func readJobValue(field string, raw []byte) (string, error) {
	if isAbsent(raw) {
		return "", nil
	}
	if len(raw) > jobinfo.MaxResultBytes {
		return "", fmt.Errorf("%s must be at most %d bytes of JSON: store it elsewhere and return a reference",
			field, jobinfo.MaxResultBytes)
	}
	if err := jobinfo.CheckNesting(raw); err != nil {
		return "", fmt.Errorf("%s %w", field, err)
	}
	return string(raw), nil
}

// warnOfDroppedResults is called with the outcome of acks, before their response.
func warnOfDroppedResults(x *web.Exchange, items []broker.AckItem, results []broker.AckResult) {
	for i := range results {
		if items[i].Result != "" && results[i].Success && !results[i].Noop && !results[i].ResultStored {
			warnOfDroppedResult(x)
			return
		}
	}
}

func warnOfDroppedResult(x *web.Exchange) {
	x.Warn("field", "result",
		"is dropped; it needs a group with historySeconds, and an ack that has the leaseId and settles the job")
}

// readProgress reads that field of a lease extension. An invalid body is tolerated unless it mentions progress.
func readProgress(data []byte) ([]jobinfo.Progress, error) {
	body, ok := objectOf(data)
	if !ok && bytes.Contains(data, []byte(`"progress"`)) {
		if err := jsonwire.Check(data); err != nil {
			return nil, fmt.Errorf("progress must be in a valid JSON body: %w", err)
		}
	}
	if !ok || isAbsent(body["progress"]) {
		return nil, nil
	}

	reports, ok := arrayOf(body["progress"], maxProgressReports)
	if !ok {
		return nil, errors.New("progress must be an array of objects with partitionId, offset and value")
	}
	if len(reports) > maxProgressReports {
		return nil, tooMany("progress", maxProgressReports)
	}

	progress := make([]jobinfo.Progress, len(reports))
	for i, raw := range reports {
		if err := readProgressReport(raw, &progress[i]); err != nil {
			return nil, fmt.Errorf("progress[%d].%w", i, err)
		}
	}
	return progress, nil
}

func readProgressReport(raw []byte, report *jobinfo.Progress) error {
	fields, _ := objectOf(raw)
	partitionID, _ := textOf(fields["partitionId"])
	offset, _ := readAckOffset(fields["offset"])
	value := fields["value"]

	switch {
	case uuid.Validate(partitionID) != nil:
		return errors.New("partitionId is required and must be the UUID from the pop response")
	case offset == nil:
		return errors.New("offset is required and must be an integer of 0 or more")
	case value == nil || len(value) > jobinfo.MaxProgressBytes:
		return fmt.Errorf("value is required and must be at most %d bytes of JSON", jobinfo.MaxProgressBytes)
	}
	if err := jobinfo.CheckNesting(value); err != nil {
		return fmt.Errorf("value %w", err)
	}

	report.PartitionID, report.Offset, report.Value = partitionID, *offset, string(value)
	return nil
}

// extendLease returns the cancelled jobs with the result.
func (s *consumerHandlers) extendLease(x *web.Exchange, lease string, seconds int, progress []jobinfo.Progress,
) (broker.ExtendResult, []jobinfo.Ref, error) {
	ctx := tally.WithSender(x.Context(), x.R, x.ProducerSub)
	result, renewal, err := s.plane.ExtendJobs(ctx, x.Tenant, lease, seconds, progress)
	if renewal.ProgressDropped {
		x.Warn("field", "progress",
			"is dropped; it needs a group with historySeconds and, on an encrypted queue, a broker with a key")
	}
	return result, renewal.Cancelled, err
}

// appendCancelled appends nothing for an empty list.
func appendCancelled(dst []byte, cancelled []jobinfo.Ref) []byte {
	if len(cancelled) == 0 {
		return dst
	}

	dst = append(dst, `,"cancelled":[`...)
	for i, job := range cancelled {
		dst = appendSeparator(dst, i)
		dst = appendField(dst, `{"partitionId":`, job.PartitionID)
		dst = appendCount(dst, `,"offset":`, job.Offset)
		dst = append(dst, '}')
	}
	return append(dst, ']')
}
