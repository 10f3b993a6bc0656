package job

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature/job/store"
	"waggle/feature/timer"
	timerstore "waggle/feature/timer/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/payload"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/objectread"
)

// maxStatusArguments is the size limit of the arguments that a status shows.
const maxStatusArguments = 64 << 10

// Details is what a job's message says, in the form of the HTTP API.
type Details struct {
	// Task is empty if the message names none, or cannot be read.
	Task string `json:"task"`
	// Arguments is null if ArgumentsOmitted is set.
	Arguments json.RawMessage `json:"arguments"`
	// ArgumentsOmitted says that they are too large, are not JSON, or cannot be read.
	ArgumentsOmitted bool `json:"argumentsOmitted,omitempty"`
	// Tags is empty if the header is missing or invalid.
	Tags map[string]string `json:"tags"`
	// Flow is the ID of the job's flow, if it has one.
	Flow string `json:"flow,omitempty"`
}

// Message is the content of a job. The zero value stands for one that cannot be read.
type Message struct {
	// Metadata has the key and headers.
	Metadata segment.Metadata
	// Payload is nil if it cannot be read.
	Payload []byte
	// ProducerSub is the subject that sent it.
	ProducerSub string
	// ID, TransactionID and PushedAt are set only by the reads of this package, for a job that has reached the log.
	ID            uuid.UUID
	TransactionID string
	PushedAt      time.Time
}

// Details returns a description that shares no memory with the message. It omits arguments above maxArguments bytes.
func (m Message) Details(maxArguments int) Details {
	details := Details{Tags: map[string]string{}}
	for name, value := range m.Metadata.Headers() {
		switch string(name) {
		case taskinfo.TaskHeader:
			details.Task = string(value)
		case taskinfo.FlowHeader:
			details.Flow, _, _ = strings.Cut(string(value), "/")
		case taskinfo.TagsHeader:
			if tags, err := taskinfo.ParseTags(string(value)); err == nil {
				details.Tags = tags
			}
		}
	}

	isShown := len(m.Payload) <= maxArguments && m.Metadata.Encoding() == payload.Plain &&
		utf8.Valid(m.Payload) && json.Valid(m.Payload) && jobinfo.CheckNesting(m.Payload) == nil
	if isShown {
		details.Arguments = bytes.Clone(m.Payload)
	}
	details.ArgumentsOmitted = !isShown
	return details
}

// MessageOfTimer decodes the content of a delayed job. The payload is nil if only that cannot be read.
func (s *Service) MessageOfTimer(pending *timer.Timer) (Message, error) {
	item, err := s.timers.Unpack(pending)
	if err != nil {
		return Message{}, err
	}

	message := Message{Metadata: item.Metadata, ProducerSub: string(pending.ProducerSub)}
	if plain, err := timer.Payload(item.Payload, pending.Zstd); err == nil {
		message.Payload = plain
	}
	return message, nil
}

// MessageOfLetter decodes the content of a job's dead letter or replay.
func MessageOfLetter(keys *seal.Keyring, job jobinfo.Place, content []byte, sealed bool) (Message, error) {
	var opener segment.Opener
	if sealed {
		opener = keys.DeadLetter(job.Queue, job.Partition, job.Offset, job.GroupName)
	}

	metadata, plain, err := segment.DecodeLetter(content, opener)
	if err != nil {
		return Message{}, fault.Cause{Reason: fault.Encryption, Detail: "read dead letter: " + err.Error()}
	}
	return Message{Metadata: metadata, Payload: plain}, nil
}

// addDetails adds nothing for a job whose message is gone or names no task. An unreadable one does not hide the status.
func (s *Service) addDetails(ctx context.Context, name Name, job located, status *Status) error {
	err := s.readMessage(ctx, name, job, func(message Message) {
		if details := message.Details(maxStatusArguments); details.Task != "" {
			status.Details, status.Job = &details, handleOf(name, job, message)
		}
	})

	reason := broker.CauseOf(err).Reason
	switch {
	case reason == fault.Encryption || objectread.IsReason(reason):
		status.Details = new(Message{}.Details(0))
		return nil
	case errors.Is(err, ErrNoMessage) || errors.Is(err, errMoved):
		return nil
	}
	return err
}

// readMessage calls use, which must not keep the message. The error is ErrNoMessage if nothing holds the message any
// more, and errMoved if its timer has changed.
func (s *Service) readMessage(ctx context.Context, name Name, job located, use func(Message)) error {
	switch {
	case job.timerID != nil:
		return s.readTimer(ctx, name, job, use)
	case job.timer != nil && job.timer.State == jobinfo.Cancelled:
		return s.readCancelled(ctx, name, use)
	case job.timer != nil:
		return ErrNoMessage
	}

	fetched, release, err := s.fetch(ctx, name, job)
	if err != nil {
		return err
	}
	defer release()
	if fetched.Cause.Reason != "" {
		return fetched.Cause
	}
	if !holds(fetched, job.Offset) {
		return s.readLetter(ctx, job.Place, use)
	}

	record := &fetched.Records[0]
	use(Message{
		Metadata: record.Metadata, Payload: record.Payload, ProducerSub: record.ProducerSub,
		ID: record.ID, TransactionID: record.TransactionID, PushedAt: record.CreatedAt,
	})
	return nil
}

func (s *Service) readTimer(ctx context.Context, name Name, job located, use func(Message)) error {
	id := timerstore.ID{Tenant: name.Tenant, Queue: name.Queue, Key: job.timerKey}
	pending, err := timerstore.Get(ctx, s.env.DB, id)
	if err != nil {
		return err
	}
	if pending == nil || pending.MessageID != *job.timerID {
		return errMoved
	}

	message, err := s.MessageOfTimer(pending)
	if err != nil {
		return err
	}
	use(message)
	return nil
}

// readCancelled reads a job that was cancelled while it was delayed. Only its message ID finds it.
func (s *Service) readCancelled(ctx context.Context, name Name, use func(Message)) error {
	id := name.MessageID
	if name.ID != nil {
		id = *name.ID
	}

	scope, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, "")
	if err != nil {
		return err
	}
	kept, err := timerstore.ReadCancelled(ctx, s.env.DB, scope.Group, id)
	if err != nil {
		return err
	}
	if kept == nil {
		return ErrNoMessage
	}

	message, err := s.MessageOfTimer(&timer.Timer{
		ID:      timer.ID{Tenant: name.Tenant, Queue: name.Queue},
		Content: kept.Content, Zstd: kept.Zstd, Sealed: kept.Sealed,
	})
	if err != nil {
		return err
	}
	use(message)
	return nil
}

func (s *Service) readLetter(ctx context.Context, job jobinfo.Place, use func(Message)) error {
	letter, err := store.ReadLetter(ctx, s.env.DB, job)
	if err != nil {
		return err
	}
	if letter == nil {
		return ErrNoMessage
	}

	message, err := MessageOfLetter(s.env.Keys, job, letter.Content, letter.Sealed)
	if err != nil {
		return err
	}
	message.ProducerSub, message.ID, message.TransactionID = letter.ProducerSub, letter.ID, letter.TransactionID
	message.PushedAt = letter.PushedAt
	use(message)
	return nil
}
