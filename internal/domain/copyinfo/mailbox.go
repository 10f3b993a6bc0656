package copyinfo

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/stepinfo"
)

// maxMail bounds the messages of an import. One job can have that many only after several replays.
const maxMail = 20_000

// Mailbox is all messages that one job has been sent.
type Mailbox struct {
	// Key is the job's idempotency key.
	Key uuid.UUID `json:"key"`
	// TimerKey is that of the job's timer, if it was delayed at its first message.
	TimerKey string `json:"timerKey,omitempty"`
	// Messages has the oldest first.
	Messages []Mail `json:"messages"`
}

// Mail is a message to a job. Its Value is a stepinfo.Message, or empty once the job has received it.
type Mail struct {
	Value
	// ID and Topic are the sender's.
	ID    string `json:"id"`
	Topic string `json:"topic"`
	// StoredAt decides whether it is in time for a wait.
	StoredAt time.Time `json:"storedAt"`
}

func checkMailboxes(mailboxes []Mailbox) error {
	messages := 0
	for i := range mailboxes {
		if err := mailboxes[i].check(); err != nil {
			return fmt.Errorf("mailboxes[%d]: %w", i, err)
		}
		messages += len(mailboxes[i].Messages)
	}
	if messages > maxMail {
		return fmt.Errorf("mailboxes must have at most %d messages together", maxMail)
	}
	return nil
}

func (m *Mailbox) check() error {
	unread, bytes := 0, 0
	for i := range m.Messages {
		message := &m.Messages[i]
		err := errors.Join(stepinfo.CheckName("id", message.ID), stepinfo.CheckTopic("topic", message.Topic))
		if err != nil {
			return err
		}
		if message.StoredAt.IsZero() {
			return fmt.Errorf("%q needs storedAt", message.ID)
		}
		if len(message.Text) > 0 {
			unread++
			bytes += len(message.Text)
		}
	}

	if m.Key == uuid.Nil || unread > stepinfo.MaxUnread || bytes > stepinfo.MaxBytes {
		return errors.New("the job has no key, or exceeds the limits of unread messages")
	}
	return nil
}
