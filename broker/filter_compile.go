package broker

import "waggle/broker/internal/filter"

// CompiledFilter is a group's topics and filter. Its method Match(metadata, payload) reports whether the group receives
// a message, and is true for all messages on a nil pointer.
type CompiledFilter = filter.Filter

// CompileFilter checks topics and a filter as ConfigureGroup does, without a database. It returns nil if both are
// empty, and an *InvalidFilterError if one is invalid.
func CompileFilter(topics []string, expression string) (*CompiledFilter, error) {
	return filter.Compile(topics, expression)
}
