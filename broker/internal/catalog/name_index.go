package catalog

import (
	"iter"

	"github.com/google/uuid"
)

// NameIndex maps queues to values, and finds all tenants' queues of one name without a scan. It is not safe for
// concurrent use.
type NameIndex[V any] struct {
	byName map[string]map[uuid.UUID]V
}

// NewNameIndex returns an empty index.
func NewNameIndex[V any]() NameIndex[V] {
	return NameIndex[V]{byName: map[string]map[uuid.UUID]V{}}
}

// IsEmpty reports whether the index has no queue.
func (n NameIndex[V]) IsEmpty() bool { return len(n.byName) == 0 }

// Get returns the queue's value, or the zero value.
func (n NameIndex[V]) Get(key QueueKey) V { return n.byName[key.Name][key.Tenant] }

// Set adds or replaces the queue's value.
func (n NameIndex[V]) Set(key QueueKey, value V) {
	if n.byName[key.Name] == nil {
		n.byName[key.Name] = map[uuid.UUID]V{}
	}
	n.byName[key.Name][key.Tenant] = value
}

// Delete removes the queue.
func (n NameIndex[V]) Delete(key QueueKey) {
	if delete(n.byName[key.Name], key.Tenant); len(n.byName[key.Name]) == 0 {
		delete(n.byName, key.Name)
	}
}

// Matching yields the tenant's queue of that name, or every tenant's if tenant is nil. The loop may delete them.
func (n NameIndex[V]) Matching(tenant *uuid.UUID, name string) iter.Seq2[QueueKey, V] {
	return func(yield func(QueueKey, V) bool) {
		holders := n.byName[name]
		if tenant != nil {
			if value, found := holders[*tenant]; found {
				yield(QueueKey{*tenant, name}, value)
			}
			return
		}
		for holder, value := range holders {
			if !yield(QueueKey{holder, name}, value) {
				return
			}
		}
	}
}

// Keys yields all queues.
func (n NameIndex[V]) Keys() iter.Seq[QueueKey] {
	return func(yield func(QueueKey) bool) {
		for name, holders := range n.byName {
			for tenant := range holders {
				if !yield(QueueKey{tenant, name}) {
					return
				}
			}
		}
	}
}
