package protocol

// structure is an input, or a structure inside one. Both decoders fill it through member.
type structure interface {
	// member returns a pointer to the field with this name in the service model, or nil if there is none.
	member(name []byte) any
}

func (t *Target) member(name []byte) any {
	if string(name) == "QueueUrl" {
		return &t.QueueURL
	}
	return nil
}

func (p *Page) member(name []byte) any {
	switch string(name) {
	case "MaxResults":
		return &p.MaxResults
	case "NextToken":
		return &p.NextToken
	default:
		return nil
	}
}

func (v *AttributeValue) member(name []byte) any {
	switch string(name) {
	case "DataType":
		return &v.DataType
	case "StringValue":
		return &v.StringValue
	case "BinaryValue":
		return &v.BinaryValue
	case "StringListValues":
		return &v.StringListValues
	case "BinaryListValues":
		return &v.BinaryListValues
	default:
		return nil
	}
}

func (m *Outgoing) member(name []byte) any {
	switch string(name) {
	case "MessageBody":
		return &m.MessageBody
	case "DelaySeconds":
		return &m.DelaySeconds
	case "MessageAttributes":
		return &m.MessageAttributes
	case "MessageSystemAttributes":
		return &m.MessageSystemAttributes
	case "MessageDeduplicationId":
		return &m.MessageDeduplicationID
	case "MessageGroupId":
		return &m.MessageGroupID
	default:
		return nil
	}
}

func (in *SendMessage) member(name []byte) any {
	if string(name) == "QueueUrl" {
		return &in.QueueURL
	}
	return in.Outgoing.member(name)
}

func (in *SendMessageBatch) member(name []byte) any {
	if string(name) == "Entries" {
		return &in.Entries
	}
	return in.Target.member(name)
}

func (e *SendEntry) member(name []byte) any {
	if string(name) == "Id" {
		return &e.ID
	}
	return e.Outgoing.member(name)
}

func (in *ReceiveMessage) member(name []byte) any {
	switch string(name) {
	case "AttributeNames":
		return &in.AttributeNames
	case "MessageSystemAttributeNames":
		return &in.MessageSystemAttributeNames
	case "MessageAttributeNames":
		return &in.MessageAttributeNames
	case "MaxNumberOfMessages":
		return &in.MaxNumberOfMessages
	case "VisibilityTimeout":
		return &in.VisibilityTimeout
	case "WaitTimeSeconds":
		return &in.WaitTimeSeconds
	default:
		return in.Target.member(name)
	}
}

func (in *DeleteMessage) member(name []byte) any {
	if string(name) == "ReceiptHandle" {
		return &in.ReceiptHandle
	}
	return in.Target.member(name)
}

func (in *DeleteMessageBatch) member(name []byte) any {
	if string(name) == "Entries" {
		return &in.Entries
	}
	return in.Target.member(name)
}

func (e *DeleteEntry) member(name []byte) any {
	switch string(name) {
	case "Id":
		return &e.ID
	case "ReceiptHandle":
		return &e.ReceiptHandle
	default:
		return nil
	}
}

func (in *ChangeMessageVisibility) member(name []byte) any {
	switch string(name) {
	case "ReceiptHandle":
		return &in.ReceiptHandle
	case "VisibilityTimeout":
		return &in.VisibilityTimeout
	default:
		return in.Target.member(name)
	}
}

func (in *ChangeMessageVisibilityBatch) member(name []byte) any {
	if string(name) == "Entries" {
		return &in.Entries
	}
	return in.Target.member(name)
}

func (e *VisibilityEntry) member(name []byte) any {
	switch string(name) {
	case "Id":
		return &e.ID
	case "ReceiptHandle":
		return &e.ReceiptHandle
	case "VisibilityTimeout":
		return &e.VisibilityTimeout
	default:
		return nil
	}
}

func (in *CreateQueue) member(name []byte) any {
	switch string(name) {
	case "QueueName":
		return &in.QueueName
	case "Attributes":
		return &in.Attributes
	case "tags", "Tags":
		return &in.Tags
	default:
		return nil
	}
}

func (in *GetQueueURL) member(name []byte) any {
	if string(name) == "QueueName" {
		return &in.QueueName
	}
	return nil
}

func (in *ListQueues) member(name []byte) any {
	if string(name) == "QueueNamePrefix" {
		return &in.QueueNamePrefix
	}
	return in.Page.member(name)
}

func (in *ListDeadLetterSourceQueues) member(name []byte) any {
	if string(name) == "QueueUrl" {
		return &in.QueueURL
	}
	return in.Page.member(name)
}

func (in *GetQueueAttributes) member(name []byte) any {
	if string(name) == "AttributeNames" {
		return &in.AttributeNames
	}
	return in.Target.member(name)
}

func (in *SetQueueAttributes) member(name []byte) any {
	if string(name) == "Attributes" {
		return &in.Attributes
	}
	return in.Target.member(name)
}

func (in *TagQueue) member(name []byte) any {
	if string(name) == "Tags" {
		return &in.Tags
	}
	return in.Target.member(name)
}

func (in *UntagQueue) member(name []byte) any {
	if string(name) == "TagKeys" {
		return &in.TagKeys
	}
	return in.Target.member(name)
}
