package jobinfo

import "strings"

// A replay with the scope queue appends a copy of a dead letter under a new transaction ID.
const (
	// CopyPrefix begins that transaction ID.
	CopyPrefix = "dlq:"
	// ReplayOfHeader holds the transaction ID that the job had before its first such replay.
	ReplayOfHeader = "waggle-replay-of"
)

// OriginalID returns the transaction ID that a job and all its copies share. replayOf is the job's ReplayOfHeader. It
// counts only on a copy, because a handler may pass its headers on to other jobs.
func OriginalID(transactionID, replayOf string) string {
	if replayOf != "" && strings.HasPrefix(transactionID, CopyPrefix) {
		return replayOf
	}
	return transactionID
}
