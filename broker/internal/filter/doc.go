// Package filter decides which messages a consumer group receives, by topic patterns and by an RFC 9535 logical
// expression over @.key, @.headers, @.schemaVersion and @.payload.
//
// The JSONPath library checks an expression's grammar and types, and reads its strings and selectors. Its evaluator is
// not used: it needs decoded documents, compares numbers as float64, compiles a regular expression on each use and
// cannot be interrupted. Its tree also hides the operands of comparisons. So parse.go builds a tree of the checked
// text, and evaluate.go runs that on the stored bytes. A property test compares the two evaluators.
//
// # Bounds
//
// Compile refuses what is superlinear on ordinary payloads: $, a descendant segment within another, and a regular
// expression that is large or taken from the message. Match counts its work against a budget that is proportional to
// the message's size and has a ceiling. It never reads a clock, so every broker decides alike. If the budget runs out,
// or the expression reads a payload that is not JSON, the message is delivered.
package filter
