package store

import (
	"slices"
	"strings"
	"unicode"

	"github.com/google/uuid"
)

// CorrelationHeader is the header whose value fills an inbox's correlation_id.
const CorrelationHeader = "X-Correlation-Id"

// maxCorrelationID is the length of QueueBox's column, in characters.
const maxCorrelationID = 128

// CorrelationID returns the value of a CorrelationHeader without control characters, invalid UTF-8 and surrounding
// white space, cut to 128 characters.
func CorrelationID(header string) string {
	var kept []rune
	for _, character := range header {
		isLeadingSpace := len(kept) == 0 && unicode.IsSpace(character)
		if isLeadingSpace || unicode.IsControl(character) || character == unicode.ReplacementChar {
			continue
		}

		kept = append(kept, character)
		if len(kept) == maxCorrelationID {
			break
		}
	}
	return strings.TrimSpace(string(kept))
}

// takesTime reports whether the column can be maintained as updated_at. An application's own column of that name may
// have any type.
func (c Column) takesTime() bool { return c.Type == "timestamp with time zone" && !c.Generated }

// takesCorrelationID reports whether the column can be filled as correlation_id.
func (c Column) takesCorrelationID() bool {
	return (slices.Contains(textTypes, c.Type) || c.Type == "uuid") && !c.Generated
}

// fitCorrelationID returns a value that the column accepts, so that no message is refused for its correlation ID.
func (c Column) fitCorrelationID(id string) string {
	if c.Type == "uuid" {
		parsed, err := uuid.Parse(id)
		if err != nil {
			return uuid.NewString()
		}
		return parsed.String()
	}

	if id == "" {
		id = uuid.NewString()
	}
	return c.Fit(id)
}
