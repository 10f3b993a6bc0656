package compact

import "fmt"

// MaxAttributes is the number of typed attributes that a message may have, as in SQS.
const MaxAttributes = 10

// ErrAttributeCount is the refusal of more than MaxAttributes attributes.
var ErrAttributeCount = fmt.Errorf("wire.attributes.message must have at most %d entries; use headers for the rest",
	MaxAttributes)

// Attributes holds the members of wire.attributes. The zero value has none.
type Attributes struct {
	// Message holds the typed message attributes.
	Message []Attribute
	// TraceHeader is empty if absent.
	TraceHeader string
	// DeadLetterSource is empty if absent.
	DeadLetterSource string
}

// Attribute is an element of Attributes.Message.
type Attribute struct {
	// Name is the attribute's name.
	Name string
	// Type is the SQS data type.
	Type string
	// Value holds the text or the bytes.
	Value []byte
}

// IsZero reports whether there are no members.
func (a *Attributes) IsZero() bool {
	return len(a.Message) == 0 && a.TraceHeader == "" && a.DeadLetterSource == ""
}

func appendAttributes(dst []byte, a *Attributes) []byte {
	dst = AppendNumber(dst, len(a.Message))
	for _, attribute := range a.Message {
		dst = AppendField(dst, attribute.Name)
		dst = AppendField(dst, attribute.Type)
		dst = AppendField(dst, attribute.Value)
	}

	dst = AppendField(dst, a.TraceHeader)
	return AppendField(dst, a.DeadLetterSource)
}

func (r *Reader) attributes() Attributes {
	count := r.Number()
	if count > MaxAttributes {
		r.fail(ErrAttributeCount)
		return Attributes{}
	}

	var a Attributes
	for range count {
		a.Message = append(a.Message, Attribute{Name: string(r.Field()), Type: string(r.Field()), Value: r.Field()})
	}

	a.TraceHeader = string(r.Field())
	a.DeadLetterSource = string(r.Field())
	return a
}
