package memorybroker

import (
	"encoding/json"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

var (
	errEnded       = &conflict{code: "job_ended", text: "the job has ended, or is being undone"}
	errMailboxFull = &conflict{
		code: "mailbox_full", text: "a job can hold 1,000 unread messages, and 32 MiB with the values of its steps",
	}
)

// message is an unread message of a job.
type message struct {
	topic string
	// value is a stepinfo.Message.
	value  json.RawMessage
	sentAt time.Duration
}

type sendRequest struct {
	Job string
	client.JobMessage
}

func (b *Broker) serveSend(request sendRequest) (any, error) {
	if err := stepinfo.CheckName("id", request.ID); err != nil {
		return nil, err
	}
	j, err := b.jobOfHandle(request.Job)
	if err != nil {
		return nil, err
	}

	value, _ := json.Marshal(stepinfo.Message{Topic: request.Topic, Value: request.Value}) // it was decoded from JSON
	switch {
	case j.messageIDs[request.ID]:
		return map[string]bool{"duplicate": true}, nil
	case j.hasEnded(), j.isUndoing():
		return nil, errEnded
	case len(j.mailbox) >= stepinfo.MaxUnread, j.storedBytes()+len(value) > stepinfo.MaxBytes:
		return nil, errMailboxFull
	}

	if j.messageIDs == nil {
		j.messageIDs = map[string]bool{}
	}
	j.messageIDs[request.ID] = true
	j.mailbox = append(j.mailbox, message{topic: request.Topic, value: value, sentAt: b.now})
	b.resumeIfOver(j)
	return map[string]bool{"duplicate": false}, nil
}

// firstMessage returns the index of the unread message that a wait would take, or -1.
func (s *step) firstMessage() int {
	return slices.IndexFunc(s.job.mailbox, func(m message) bool {
		return s.isWaiting() && m.sentAt <= s.deadline && slices.Contains(s.Topics, m.topic)
	})
}

// takeMessage completes a wait for a message if there is one. Only the wait's own request does that.
func (b *Broker) takeMessage(s *step) {
	if at := s.firstMessage(); at >= 0 {
		b.endStep(s, stepinfo.Completed, s.job.mailbox[at].value)
		s.job.mailbox = slices.Delete(s.job.mailbox, at, at+1)
	}
}
