// Package filter decides which messages a consumer group receives.
package filter

import (
	"encoding/json"
	"regexp"

	"github.com/theory/jsonpath"

	"waggle/broker/segment"
	"waggle/internal/lib/topicpattern"
)

// Filter is a group's compiled topic patterns and expression.
type Filter struct {
	topics *regexp.Regexp
	path   *jsonpath.Path
}

// Compile returns nil if there are neither topics nor an expression. Its errors are of type *Error.
func Compile(topics []string, expression string) (*Filter, error) {
	if len(topics) == 0 && expression == "" {
		return nil, nil
	}

	f := &Filter{}
	if len(topics) > 0 {
		f.topics = topicpattern.Compile(topics...)
	}
	if expression != "" {
		path, err := jsonpath.Parse("$[?" + expression + "]")
		if err != nil {
			return nil, &Error{Setting: "filter", Position: 1, Reason: err.Error()}
		}
		f.path = path
	}
	return f, nil
}

// Match reports whether the group receives the message. It is safe for concurrent use. A nil Filter matches everything.
func (f *Filter) Match(metadata segment.Metadata, payload []byte) bool {
	if f == nil {
		return true
	}

	headers := map[string]any{}
	for name, value := range metadata.Headers() {
		headers[string(name)] = string(value)
	}
	topic, present := headers[topicpattern.Header].(string)
	if f.topics != nil && (!present || !f.topics.MatchString(topic)) {
		return false
	}
	if f.path == nil {
		return true
	}

	message := map[string]any{"headers": headers}
	if key, present := metadata.Key(); present {
		message["key"] = string(key)
	}
	if version := metadata.SchemaVersion(); version > 0 {
		message["schemaVersion"] = version
	}
	var decoded any
	if json.Unmarshal(payload, &decoded) == nil {
		message["payload"] = decoded
	}
	return len(f.path.Select([]any{message})) > 0
}
