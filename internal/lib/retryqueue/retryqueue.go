// Package retryqueue interprets the names of retry queues. Workers and destinations move the failed messages of
// QUEUE to QUEUE.retry.GROUP, so these messages need the encryption of QUEUE.
package retryqueue

import "strings"

const infix = ".retry."

// FailuresHeader counts the failures of a message in a retry queue. A replay removes it.
const FailuresHeader = "waggle-failures"

// Parents returns the queues whose retry queue has this name. There can be several, because the names of queues and
// groups may contain the infix too.
func Parents(name string) []string {
	var parents []string
	for i := range len(name) {
		if strings.HasPrefix(name[i:], infix) {
			parents = append(parents, name[:i])
		}
	}
	return parents
}
