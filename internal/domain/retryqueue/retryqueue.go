// Package retryqueue interprets the names of retry queues. Workers and destinations move the failed messages of
// QUEUE to QUEUE.retry.GROUP, so these messages need the encryption of QUEUE.
package retryqueue

import (
	"iter"
	"strings"
)

const infix = ".retry."

// FailuresHeader counts the failures of a message in a retry queue. A replay removes it.
const FailuresHeader = "waggle-failures"

// Parents returns the queues whose retry queue has this name. There can be several, because the names of queues and
// groups may contain the infix too.
func Parents(name string) []string {
	var parents []string
	for parent := range Origins(name) {
		parents = append(parents, parent)
	}
	return parents
}

// Origins yields each queue and group whose retry queue has this name.
func Origins(name string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for i := range len(name) {
			if strings.HasPrefix(name[i:], infix) && !yield(name[:i], name[i+len(infix):]) {
				return
			}
		}
	}
}

// Name returns the name of a group's retry queue.
func Name(queue, group string) string { return queue + infix + group }
