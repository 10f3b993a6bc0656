// Package ephemeral implements bounded in-memory queues.
package ephemeral

// Service holds the ephemeral queues of one broker.
type Service struct{}
