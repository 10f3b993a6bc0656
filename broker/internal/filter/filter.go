package filter

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"waggle/broker/segment"
	"waggle/internal/lib/topicpattern"
)

// Limits of the settings.
const (
	// MaxTopics is the highest number of topic patterns.
	MaxTopics = 64
	// MaxTopicBytes bounds all topic patterns together.
	MaxTopicBytes = 4 << 10
	// MaxExpressionBytes bounds the expression.
	MaxExpressionBytes = 4 << 10
)

var topicHeader = []byte(topicpattern.Header)

// Filter is a group's compiled topic patterns and expression.
type Filter struct {
	// Either can be nil, and then accepts every message.
	topics    *topicpattern.Set
	condition *condition
}

// Compile returns nil if there are neither topics nor an expression. Its errors are of type *Error.
func Compile(topics []string, expression string) (*Filter, error) {
	if len(topics) == 0 && expression == "" {
		return nil, nil
	}

	f := &Filter{}
	if len(topics) > 0 {
		if err := checkTopics(topics); err != nil {
			return nil, err
		}
		f.topics = topicpattern.Compile(topics...)
	}

	if expression != "" {
		var err error
		f.condition, err = parse(expression)
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

// Match reports whether the group receives the message. It is safe for concurrent use. A nil Filter matches everything.
func (f *Filter) Match(metadata segment.Metadata, payload []byte) bool {
	if f == nil {
		return true
	}
	if f.topics != nil {
		topic := header(metadata, topicHeader)
		if topic.kind == kindNothing || !f.topics.Match(topic.text) {
			return false
		}
	}
	if f.condition == nil {
		return true
	}

	e := newEvaluation(metadata, payload)
	matches := e.test(f.condition, value{kind: kindMessage})
	return matches || e.undecided()
}

func checkTopics(topics []string) error {
	size := 0
	for i, pattern := range topics {
		size += len(pattern)

		var reason string
		switch {
		case i >= MaxTopics || size > MaxTopicBytes:
			reason = fmt.Sprintf("at most %d patterns and %d bytes are allowed; combine patterns with * or **",
				MaxTopics, MaxTopicBytes)
		case pattern == "":
			reason = "a pattern must not be empty"
		case !utf8.ValidString(pattern) || strings.ContainsFunc(pattern, unicode.IsControl):
			reason = "a pattern must be UTF-8 without control characters"
		default:
			continue
		}
		return &Error{Setting: "topics", Position: i + 1, Reason: reason}
	}
	return nil
}
