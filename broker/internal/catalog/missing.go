package catalog

import (
	"slices"

	"waggle/pg"
)

// Missing holds a channel for each pop that waits for a queue to be created. Polls look those queues up by name. It is
// not safe for concurrent use.
type Missing struct {
	NameIndex[[]chan struct{}]
}

// NewMissing returns an empty index.
func NewMissing() *Missing { return &Missing{NewNameIndex[[]chan struct{}]()} }

// Add returns a channel that Appeared closes.
func (m *Missing) Add(key QueueKey) chan struct{} {
	appeared := make(chan struct{})
	m.Set(key, append(m.Get(key), appeared))
	return appeared
}

// Remove undoes Add.
func (m *Missing) Remove(key QueueKey, appeared chan struct{}) {
	kept := slices.DeleteFunc(m.Get(key), func(other chan struct{}) bool { return other == appeared })
	if len(kept) == 0 {
		m.Delete(key)
	} else {
		m.Set(key, kept)
	}
}

// Appeared closes and removes the queue's channels.
func (m *Missing) Appeared(key QueueKey) {
	for _, appeared := range m.Get(key) {
		close(appeared)
	}
	m.Delete(key)
}

// Names lists the queues.
func (m *Missing) Names() []pg.QueueName {
	var names []pg.QueueName
	for key := range m.Keys() {
		names = append(names, pg.QueueName{Tenant: key.Tenant, Name: key.Name})
	}
	return names
}
