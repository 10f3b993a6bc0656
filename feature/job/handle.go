package job

import (
	"encoding/base64"
	"encoding/json/v2"

	"github.com/google/uuid"

	"waggle/broker/wireid"
)

// Handle is the content of a handle's string, with the fields in the order of the SDKs. It has either ID, or
// TransactionID and the fields around that. They are those of a Name.
type Handle struct {
	Queue         string    `json:"queue"`
	Group         string    `json:"group"`
	ID            uuid.UUID `json:"id,omitzero"`
	Partition     string    `json:"partition,omitzero"`
	Key           string    `json:"key,omitzero"`
	TransactionID string    `json:"transactionId,omitzero"`
	MessageID     uuid.UUID `json:"messageId,omitzero"`
}

// Encode returns the string from which an SDK restores the handle. It fails for names that are not UTF-8.
func (h Handle) Encode() (string, error) {
	content, err := json.Marshal(h)
	if err != nil {
		return "", err
	}
	return "wj1." + base64.RawURLEncoding.EncodeToString(content), nil
}

// handleOf returns the string of the handle of a job that has the message, or nothing if no handle can name it.
func handleOf(name Name, job located, message Message) string {
	handle := Handle{Queue: name.Queue, Group: name.Group}
	var err error
	switch {
	case job.timer == nil:
		handle.ID, err = wireid.Message(message.PushedAt, job.Offset, job.Partition)
	case name.ID != nil:
		handle.ID = *name.ID
	case job.timerID == nil: // it has been cancelled
		return ""
	case name.Key != nil:
		handle.Key, handle.TransactionID, handle.MessageID = *name.Key, *name.TransactionID, *job.timerID
	default:
		handle.Partition, handle.TransactionID, handle.MessageID = name.Partition, *name.TransactionID, *job.timerID
	}
	if err != nil {
		return ""
	}

	text, _ := handle.Encode()
	return text
}
