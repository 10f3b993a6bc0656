package protocol

// The inputs and outputs of the queue actions. Members have the names of the service model.

// CreateQueue is the input of that action. Its output is QueueURL.
type CreateQueue struct {
	// QueueName ends in .fifo for a FIFO queue.
	QueueName string
	// Attributes replace the defaults.
	Attributes map[string]string
	// Tags apply to a new queue.
	Tags map[string]string `json:"tags"`
}

// GetQueueURL is the input of the action GetQueueUrl. Its output is QueueURL.
type GetQueueURL struct {
	// QueueName is the name to look up.
	QueueName string
}

// QueueURL is the output of CreateQueue and GetQueueUrl.
type QueueURL struct {
	// QueueURL is the queue's address.
	QueueURL string `json:"QueueUrl"`
}

// DeleteQueue is the input of that action. Its output is Empty.
type DeleteQueue struct{ Target }

// PurgeQueue is the input of that action. Its output is Empty.
type PurgeQueue struct{ Target }

// Page selects a part of a list.
type Page struct {
	// MaxResults, if not nil, enables NextToken in the output.
	MaxResults *int64
	// NextToken is from the output for the previous page.
	NextToken string
}

// ListQueues is the input of that action. Its output is QueueList.
type ListQueues struct {
	Page
	// QueueNamePrefix selects queues by the start of their names.
	QueueNamePrefix string
}

// QueueList is the output of ListQueues.
type QueueList struct {
	// QueueURLs is omitted if it is empty.
	QueueURLs []string `json:"QueueUrls,omitempty"`
	// NextToken is set if there is another page.
	NextToken string `json:",omitempty"`
}

// ListDeadLetterSourceQueues is the input of that action. Its output is SourceList.
type ListDeadLetterSourceQueues struct {
	Target
	Page
}

// SourceList is the output of ListDeadLetterSourceQueues.
type SourceList struct {
	// QueueURLs is shown in JSON even if it is empty.
	QueueURLs []string `json:"queueUrls"`
	// NextToken is set if there is another page.
	NextToken string `json:",omitempty"`
}

// GetQueueAttributes is the input of that action. Its output is QueueAttributes.
type GetQueueAttributes struct {
	Target
	// AttributeNames selects the attributes. All selects every one.
	AttributeNames []string
}

// QueueAttributes is the output of GetQueueAttributes.
type QueueAttributes struct {
	// Attributes is omitted if it is empty.
	Attributes map[string]string `json:",omitempty"`
}

// SetQueueAttributes is the input of that action. Its output is Empty.
type SetQueueAttributes struct {
	Target
	// Attributes are the new values.
	Attributes map[string]string
}

// TagQueue is the input of that action. Its output is Empty.
type TagQueue struct {
	Target
	// Tags are added or replaced.
	Tags map[string]string
}

// UntagQueue is the input of that action. Its output is Empty.
type UntagQueue struct {
	Target
	// TagKeys name the tags to remove.
	TagKeys []string
}

// ListQueueTags is the input of that action. Its output is QueueTags.
type ListQueueTags struct{ Target }

// QueueTags is the output of ListQueueTags.
type QueueTags struct {
	// Tags is omitted if it is empty.
	Tags map[string]string `json:",omitempty"`
}
