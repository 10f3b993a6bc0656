package segment

// Attributes are the members of a message that only SQS has. The zero value has none.
type Attributes struct {
	// Message holds the typed message attributes.
	Message []Attribute
	// TraceHeader is the system attribute AWSTraceHeader.
	TraceHeader string
	// DeadLetterSource is the name of the queue from which a redrive policy moved the message.
	DeadLetterSource string
}

// Attribute is a typed message attribute.
type Attribute struct {
	// Name is unique within a message that was sent over SQS.
	Name string
	// Type is String, Number or Binary, optionally followed by a dot and a label.
	Type string
	// Value holds the text or the bytes.
	Value []byte
}

// The tags within the field of tagAttributes. Unknown ones are skipped.
const (
	tagMessageAttribute = 1 + iota
	tagTraceHeader
	tagDeadLetterSource
)

// IsZero reports whether there is nothing to store.
func (a Attributes) IsZero() bool {
	return len(a.Message) == 0 && a.TraceHeader == "" && a.DeadLetterSource == ""
}

// WithAttributes adds the attributes, and leaves what Headers yields unchanged. It adds nothing for the zero value.
func (m Metadata) WithAttributes(attributes Attributes) Metadata {
	if attributes.IsZero() {
		return m
	}

	var fields, one []byte
	for _, attribute := range attributes.Message {
		one = appendField(one[:0], []byte(attribute.Name))
		one = appendField(one, []byte(attribute.Type))
		one = append(one, attribute.Value...)
		fields = appendField(append(fields, tagMessageAttribute), one)
	}
	if attributes.TraceHeader != "" {
		fields = appendField(append(fields, tagTraceHeader), []byte(attributes.TraceHeader))
	}
	if attributes.DeadLetterSource != "" {
		fields = appendField(append(fields, tagDeadLetterSource), []byte(attributes.DeadLetterSource))
	}
	return appendField(append(m, tagAttributes), fields)
}

// Attributes returns the message's attributes. Their values share the metadata's bytes.
func (m Metadata) Attributes() Attributes {
	var attributes Attributes
	fields, _, _ := m.find(tagAttributes)
	for len(fields) > 0 {
		field, rest, err := takeField(fields[1:])
		if err != nil {
			break
		}

		switch fields[0] {
		case tagMessageAttribute:
			if attribute, ok := takeAttribute(field); ok {
				attributes.Message = append(attributes.Message, attribute)
			}
		case tagTraceHeader:
			attributes.TraceHeader = string(field)
		case tagDeadLetterSource:
			attributes.DeadLetterSource = string(field)
		}
		fields = rest
	}
	return attributes
}

func takeAttribute(field []byte) (attribute Attribute, ok bool) {
	name, rest, err := takeField(field)
	if err != nil {
		return Attribute{}, false
	}

	dataType, value, err := takeField(rest)
	return Attribute{Name: string(name), Type: string(dataType), Value: value}, err == nil
}

// WithoutAttributes returns a copy of the metadata that lacks the attributes.
func (m Metadata) WithoutAttributes() Metadata {
	return m.without(func(tag byte, _ []byte) bool { return tag == tagAttributes })
}
