package job

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"waggle/broker/segment"
	"waggle/feature"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg"
)

const (
	// MaxWait is the longest wait of one request.
	MaxWait = 5 * time.Minute
	// maxWaits bounds the requests that wait on one broker.
	maxWaits = 10_000
)

// Status is all that is known of a job, in the form of the HTTP API.
type Status struct {
	// State is where the job stands.
	State jobinfo.State `json:"state"`
	// Reason says what removed a dropped job, if that is known.
	Reason jobinfo.Reason `json:"reason,omitempty"`
	// Result is null unless the job was settled with one.
	Result json.RawMessage `json:"result"`
	// ResultOmitted says that Result is null because it is large, and Wait.LargeResult was not set.
	ResultOmitted bool `json:"resultOmitted,omitempty"`
	// Progress is the last that a handler reported, or null.
	Progress json.RawMessage `json:"progress"`
	// Attempts are the latest that have ended, oldest first.
	Attempts []Attempt `json:"attempts"`
	// Partition is nil for a job that has not reached the log.
	Partition *string `json:"partition,omitempty"`
	// Offset is nil likewise.
	Offset *int64 `json:"offset,omitempty"`
	// Attempt counts the deliveries of an open job.
	Attempt int `json:"attempt,omitempty"`
	// Cancelling says that a leased job has been cancelled.
	Cancelling bool `json:"cancelling,omitempty"`
	// Undoing says that the job has failed or has been cancelled, and that its steps are being undone.
	Undoing bool `json:"undoing,omitempty"`
	// StartedAt is when the attempt of a leased job began, if that is known.
	StartedAt time.Time `json:"startedAt,omitzero"`
	// DueAt is the end of the delay, the lease or the retry delay, or the deadline of a suspended job.
	DueAt time.Time `json:"dueAt,omitzero"`
	// LastError is from the last negative ack of an open job, from the timer of a delayed one, or from the dead letter
	// of a failed one.
	LastError string `json:"lastError,omitempty"`
	// DeadLetterID is set while the dead letter of a failed job is kept.
	DeadLetterID string `json:"deadLetterId,omitempty"`
	// Details is set only by Describe, for the job of a task whose message or dead letter is kept.
	Details *Details `json:"details,omitempty"`
	// Job is the string of a handle. It is set with Details, unless the message cannot be read.
	Job string `json:"job,omitempty"`
	// Steps is set only by Describe, for a job that has steps or waits.
	Steps []stepinfo.Step `json:"steps,omitempty"`
}

// Attempt is one delivery that has ended.
type Attempt struct {
	// Attempt counts from 1, and again after a seek or a replay.
	Attempt int `json:"attempt"`
	// StartedAt is nil for a redelivery from before the history was switched on.
	StartedAt *time.Time `json:"startedAt"`
	// EndedAt is the time of the ack or the expiry.
	EndedAt time.Time `json:"endedAt"`
	// Outcome is how it ended.
	Outcome jobinfo.Outcome `json:"outcome"`
	// Error is the beginning of the ack's error.
	Error string `json:"error"`
}

// Wait says for how long Status waits for a final state. The zero value does not wait.
type Wait struct {
	// For is at most MaxWait.
	For time.Duration
	// Unless, if set, ends the wait once it reports true.
	Unless func() bool
	// LargeResult asks for the job's result even if it exceeds jobinfo.LargeValueBytes. It then needs ReserveLarge.
	LargeResult bool
}

// Status returns the job's status once that is final, or at the end of the wait.
func (s *Service) Status(request context.Context, name Name, wait Wait) (*Status, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(request), wait.For+requestTimeout)
	defer cancel()

	status, job, err := s.await(ctx, name, wait)
	if err != nil {
		return nil, err
	}
	return status, s.addLargeResult(ctx, request, job, wait, status)
}

// Describe is Status that also reads the job's message, for Status.Details.
func (s *Service) Describe(request context.Context, name Name, wait Wait) (*Status, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(request), wait.For+requestTimeout)
	defer cancel()

	status, job, err := s.await(ctx, name, wait)
	if err != nil {
		return nil, err
	}
	if err := s.addLargeResult(ctx, request, job, wait, status); err != nil {
		return nil, err
	}

	err = s.addDetails(ctx, name, job, status)
	if err == nil && s.Timeline != nil && job.timer == nil {
		status.Steps, err = s.Timeline(ctx, name, job.Place)
	}
	return status, err
}

// await returns the status, and the job or copy that has it.
func (s *Service) await(ctx context.Context, name Name, wait Wait) (status *Status, job located, err error) {
	if wait.For > 0 {
		defer s.waits.Add(-1)
		if s.waits.Add(1) > maxWaits {
			return nil, job, ErrTooManyWaits
		}
	}

	end := time.Now().Add(wait.For)
	for follows := 0; ; follows++ {
		var standing jobinfo.Standing
		job, standing, err = s.poll(ctx, name, job, Wait{For: time.Until(end), Unless: wait.Unless})
		if wait.For > 0 && errors.Is(err, ErrNoGroup) {
			err = s.refuseWait(ctx, name)
		}
		if err != nil {
			return nil, job, err
		}

		status, err = s.statusOf(ctx, job, standing)
		if err != nil || job.timer != nil {
			return status, job, err
		}
		mayHaveCopy := status.State == jobinfo.DeadLettered || status.State == jobinfo.Settled
		if !mayHaveCopy || follows == maxFollows {
			break
		}

		copied, err := s.findCopy(ctx, name, job)
		if err != nil {
			return nil, job, err
		}
		if copied.Partition == 0 {
			break
		}
		job = copied
	}
	return status, job, s.addReason(ctx, job.Place, status)
}

// statusOf reads the history after the standing. A round writes both together, so a settled job has its result.
func (s *Service) statusOf(ctx context.Context, job located, standing jobinfo.Standing) (*Status, error) {
	status := &Status{
		State: standing.State, Attempts: []Attempt{}, Attempt: standing.Attempt, Cancelling: standing.Cancelling,
		StartedAt: standing.Started.UTC(), DueAt: standing.Due.UTC(),
		LastError: standing.LastError, Reason: standing.Reason, Undoing: standing.Undoing,
	}
	if job.timer != nil {
		return status, nil
	}

	status.Partition, status.Offset = &job.partitionName, &job.Offset
	if err := s.addHistory(ctx, job.Place, status, false); err != nil {
		return nil, err
	}
	if err := s.addLetter(ctx, job.Place, status); err != nil {
		return nil, err
	}
	return status, nil
}

// addLetter adds the dead letter of a failed job. It also tells such a job from the other settled ones, if no history
// has done so.
func (s *Service) addLetter(ctx context.Context, job jobinfo.Place, status *Status) error {
	if status.State != jobinfo.Settled && status.State != jobinfo.DeadLettered {
		return nil
	}

	letter, err := store.ReadLetterError(ctx, s.env.DB, job)
	if letter == nil {
		return err
	}
	status.State = jobinfo.DeadLettered
	status.DeadLetterID = strconv.FormatInt(letter.ID, 10)
	status.LastError = s.env.Keys.ShowErrorStart(job.Queue, letter.Stored)
	return nil
}

func (s *Service) addHistory(ctx context.Context, job jobinfo.Place, status *Status, largeResult bool) error {
	rows, err := store.ReadHistory(ctx, s.env.DB, job, largeResult)
	if err != nil {
		return err
	}

	for i := range rows {
		row := &rows[i]
		errorText, value, err := s.open(job, row)
		if err != nil {
			return err
		}

		if row.IsProgress {
			status.Progress = value
		}
		if row.Attempt > 0 {
			status.Attempts = append(status.Attempts, attemptOf(row, errorText))
		}
		if i == len(rows)-1 && status.State == jobinfo.Settled && row.State != "" {
			status.State = row.State
			status.ResultOmitted = row.IsOmitted || !largeResult && len(value) > jobinfo.LargeValueBytes
			if !status.ResultOmitted {
				status.Result = value
			}
			if row.State == jobinfo.Dropped && row.Attempt == 0 && errorText == jobinfo.ReasonFiltered.Explain() {
				status.Reason = jobinfo.ReasonFiltered
			}
		}
	}

	status.Attempts = status.Attempts[max(len(status.Attempts)-jobinfo.MaxAttempts, 0):]
	return nil
}

func attemptOf(row *store.HistoryRow, errorText string) Attempt {
	attempt := Attempt{Attempt: row.Attempt, EndedAt: row.EndedAt.UTC(), Outcome: row.Outcome, Error: errorText}
	if row.StartedAt != nil {
		attempt.StartedAt = new(row.StartedAt.UTC())
	}
	return attempt
}

// open returns the job's error text and value in a row. The value is nil if there is none.
func (s *Service) open(job jobinfo.Place, row *store.HistoryRow) (string, json.RawMessage, error) {
	body := row.Body
	if row.Sealed && !row.IsOmitted {
		cipher := s.env.Keys.JobHistory(job.Group, job.Partition, job.Offset-job.Offset%jobinfo.RowSpan, row.Members)
		opened, err := segment.OpenPayload(body, cipher)
		if err != nil {
			return "", nil, feature.Refuse(http.StatusServiceUnavailable, "encryption_key_missing",
				"the job's history cannot be read: %v; check --encryption-keys-file of every broker", err)
		}
		body = opened
	}

	errorText, value, err := jobinfo.DecodeBody(body, row.Members, job.Offset)
	if value == "" {
		return errorText, nil, err
	}
	return errorText, json.RawMessage(value), err
}
