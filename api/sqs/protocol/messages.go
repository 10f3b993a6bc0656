package protocol

// The inputs and outputs of the message actions. Members have the names of the service model.

// Target names the queue of an action.
type Target struct {
	// QueueURL is the request's path if the request has no QueueUrl.
	QueueURL string `json:"QueueUrl"`
}

// Empty is the output of an action that returns nothing.
type Empty struct{}

// AttributeValue is the value of a message attribute.
type AttributeValue struct {
	// DataType is String, Number or Binary, optionally followed by a dot and a label.
	DataType string
	// StringValue is set for strings and numbers.
	StringValue string `json:",omitempty"`
	// BinaryValue is set for binary attributes.
	BinaryValue []byte `json:",omitempty"`
	// StringListValues is reserved by SQS, and refused.
	StringListValues []string `json:",omitempty"`
	// BinaryListValues is reserved by SQS, and refused.
	BinaryListValues [][]byte `json:",omitempty"`
}

// Outgoing is a message to send.
type Outgoing struct {
	// MessageBody is the text of the message.
	MessageBody string
	// DelaySeconds, if not nil, replaces the queue's delay.
	DelaySeconds *int64
	// MessageAttributes are the sender's attributes, by name.
	MessageAttributes map[string]AttributeValue
	// MessageSystemAttributes may hold AWSTraceHeader.
	MessageSystemAttributes map[string]AttributeValue
	// MessageDeduplicationID is for FIFO queues.
	MessageDeduplicationID string `json:"MessageDeduplicationId"`
	// MessageGroupID orders the messages of a FIFO queue.
	MessageGroupID string `json:"MessageGroupId"`
}

// SendMessage is the input of that action. Its output is Sent.
type SendMessage struct {
	Target
	Outgoing
}

// Sent describes a stored message.
type Sent struct {
	// MessageID is the original's for a duplicate.
	MessageID string `json:"MessageId"`
	// MD5OfMessageBody is in hexadecimal, as are the other digests.
	MD5OfMessageBody string
	// MD5OfMessageAttributes is empty without attributes.
	MD5OfMessageAttributes string `json:",omitempty"`
	// MD5OfMessageSystemAttributes is empty without system attributes.
	MD5OfMessageSystemAttributes string `json:",omitempty"`
	// SequenceNumber is set for FIFO queues.
	SequenceNumber string `json:",omitempty"`
}

// SendMessageBatch is the input of that action. Its output is SentBatch.
type SendMessageBatch struct {
	Target
	// Entries are the messages.
	Entries []SendEntry
}

// SendEntry is one message of a batch.
type SendEntry struct {
	// ID is unique within the batch.
	ID string `json:"Id"`
	Outgoing
}

// SentBatch is the output of SendMessageBatch. JSON shows both lists even if they are empty.
type SentBatch struct {
	// Successful lists the stored entries.
	Successful []SentEntry
	// Failed lists the others.
	Failed []FailedEntry
}

// SentEntry is a stored entry of a batch.
type SentEntry struct {
	// ID is that of the entry.
	ID string `json:"Id"`
	Sent
}

// FailedEntry is an entry of a batch that was refused or has failed.
type FailedEntry struct {
	// ID is that of the entry.
	ID string `json:"Id"`
	// SenderFault is false if a retry may succeed.
	SenderFault bool
	// Code is the error's legacy code.
	Code string
	// Message names the cause and the remedy.
	Message string
}

// ReceiveMessage is the input of that action. Its output is Received.
type ReceiveMessage struct {
	Target
	// AttributeNames is the older name of MessageSystemAttributeNames.
	AttributeNames []string
	// MessageSystemAttributeNames selects the system attributes to return.
	MessageSystemAttributeNames []string
	// MessageAttributeNames selects the message attributes to return.
	MessageAttributeNames []string
	// MaxNumberOfMessages defaults to 1.
	MaxNumberOfMessages *int64
	// VisibilityTimeout, if not nil, replaces the queue's.
	VisibilityTimeout *int64
	// WaitTimeSeconds, if not nil, replaces the queue's.
	WaitTimeSeconds *int64
}

// Received is the output of ReceiveMessage.
type Received struct {
	// Messages is omitted if it is empty.
	Messages []Message `json:",omitempty"`
}

// Message is a received message.
type Message struct {
	// MessageID identifies the message.
	MessageID string `json:"MessageId"`
	// ReceiptHandle identifies this delivery of it.
	ReceiptHandle string
	// MD5OfBody is in hexadecimal.
	MD5OfBody string
	// Body holds only characters that XML allows.
	Body string
	// Attributes are the selected system attributes.
	Attributes map[string]string `json:",omitempty"`
	// MD5OfMessageAttributes covers the selected message attributes.
	MD5OfMessageAttributes string `json:",omitempty"`
	// MessageAttributes are the selected message attributes.
	MessageAttributes map[string]AttributeValue `json:",omitempty"`
}

// DeleteMessage is the input of that action. Its output is Empty.
type DeleteMessage struct {
	Target
	// ReceiptHandle names a delivery.
	ReceiptHandle string
}

// DeleteMessageBatch is the input of that action. Its output is ChangedBatch.
type DeleteMessageBatch struct {
	Target
	// Entries are the deliveries.
	Entries []DeleteEntry
}

// DeleteEntry is one delivery of a batch.
type DeleteEntry struct {
	// ID is unique within the batch.
	ID string `json:"Id"`
	// ReceiptHandle names a delivery.
	ReceiptHandle string
}

// ChangeMessageVisibility is the input of that action. Its output is Empty.
type ChangeMessageVisibility struct {
	Target
	// ReceiptHandle names a delivery.
	ReceiptHandle string
	// VisibilityTimeout counts seconds from now. It is required.
	VisibilityTimeout *int64
}

// ChangeMessageVisibilityBatch is the input of that action. Its output is ChangedBatch.
type ChangeMessageVisibilityBatch struct {
	Target
	// Entries are the deliveries.
	Entries []VisibilityEntry
}

// VisibilityEntry is one delivery of a batch.
type VisibilityEntry struct {
	// ID is unique within the batch.
	ID string `json:"Id"`
	// ReceiptHandle names a delivery.
	ReceiptHandle string
	// VisibilityTimeout counts seconds from now.
	VisibilityTimeout *int64
}

// ChangedBatch is the output of DeleteMessageBatch and ChangeMessageVisibilityBatch. JSON shows both lists even if
// they are empty.
type ChangedBatch struct {
	// Successful lists the applied entries.
	Successful []ChangedEntry
	// Failed lists the others.
	Failed []FailedEntry
}

// ChangedEntry is an applied entry of a batch.
type ChangedEntry struct {
	// ID is that of the entry.
	ID string `json:"Id"`
}
