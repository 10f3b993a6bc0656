package client

import (
	"bytes"
	"slices"

	"waggle/internal/domain/compact"
)

// WireAttributes holds the parts of a message that only SQS has.
type WireAttributes struct {
	// Message holds up to ten typed message attributes.
	Message []WireAttribute `json:"message,omitempty"`
	// TraceHeader is the system attribute AWSTraceHeader.
	TraceHeader string `json:"traceHeader,omitempty"`
	// DeadLetterSource is the name of the queue from which a redrive policy moved the message.
	DeadLetterSource string `json:"deadLetterSource,omitempty"`
}

// WireAttribute is a typed message attribute of SQS.
type WireAttribute struct {
	// Name is unique within a message, and has 1 to 256 bytes.
	Name string `json:"name"`
	// Type is String, Number or Binary, optionally followed by a dot and a label.
	Type string `json:"type"`
	// Value holds the text or the bytes. It is never empty.
	Value []byte `json:"value"`
}

// clone returns nil for nil.
func (a *WireAttributes) clone() *WireAttributes {
	if a == nil {
		return nil
	}

	clone := *a
	clone.Message = slices.Clone(a.Message)
	for i := range clone.Message {
		clone.Message[i].Value = bytes.Clone(clone.Message[i].Value)
	}
	return &clone
}

// size returns 0 for nil.
func (a *WireAttributes) size() int {
	if a == nil {
		return 0
	}

	size := len(a.TraceHeader) + len(a.DeadLetterSource)
	for _, attribute := range a.Message {
		size += len(attribute.Name) + len(attribute.Type) + len(attribute.Value)
	}
	return size
}

// compact returns the zero value for nil.
func (a *WireAttributes) compact() compact.Attributes {
	if a == nil {
		return compact.Attributes{}
	}

	block := compact.Attributes{TraceHeader: a.TraceHeader, DeadLetterSource: a.DeadLetterSource}
	for _, attribute := range a.Message {
		block.Message = append(block.Message, compact.Attribute(attribute))
	}
	return block
}

// wireAttributesOf returns nil if the block has no members.
func wireAttributesOf(block *compact.Attributes) *WireAttributes {
	if block.IsZero() {
		return nil
	}

	a := &WireAttributes{TraceHeader: block.TraceHeader, DeadLetterSource: block.DeadLetterSource}
	for _, attribute := range block.Message {
		a.Message = append(a.Message, WireAttribute(attribute))
	}
	return a
}
