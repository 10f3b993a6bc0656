package jobinfo

import (
	"cmp"
	"strings"

	"github.com/google/uuid"
)

// A replay with the scope queue appends a copy of a dead letter under a new transaction ID.
const (
	// CopyPrefix begins that transaction ID.
	CopyPrefix = "dlq:"
	// ReplayOfHeader holds the transaction ID that the job had before its first such replay.
	ReplayOfHeader = "waggle-replay-of"
	// ReplayOfInfix puts that ID at the end of the copy's own instead, if the headers have no room.
	ReplayOfInfix = ":replay-of:"
	// FirstIDHeader holds the message ID that the job had before its first such replay.
	FirstIDHeader = "waggle-first-id"
	// FirstIDInfix puts that ID in the copy's transaction ID instead, before any ReplayOfInfix.
	FirstIDInfix = ":first-id:"
)

// OriginalID returns the transaction ID that a job and all its copies share. replayOf is the job's ReplayOfHeader. It
// counts only on a copy, because a handler may pass its headers on to other jobs.
func OriginalID(transactionID, replayOf string) string {
	if !strings.HasPrefix(transactionID, CopyPrefix) {
		return transactionID
	}
	_, suffix, _ := strings.Cut(transactionID, ReplayOfInfix)
	return cmp.Or(suffix, replayOf, transactionID)
}

// FirstID returns the message ID that a job and all its copies share, which is its idempotency key. header is the job's
// FirstIDHeader. It counts only on a copy, because a handler may pass its headers on to other jobs.
func FirstID(messageID, transactionID, header string) string {
	if !strings.HasPrefix(transactionID, CopyPrefix) {
		return messageID
	}

	own, _, _ := strings.Cut(transactionID, ReplayOfInfix)
	_, suffix, _ := strings.Cut(own, FirstIDInfix)
	if len(suffix) >= idBytes && uuid.Validate(suffix[:idBytes]) == nil {
		return suffix[:idBytes]
	}
	return cmp.Or(header, messageID)
}

// idBytes is the length of a message ID's text.
const idBytes = 36

// The limits of a push's headers, as in package pushitem, which the broker cannot import.
const maxHeaders, maxHeaderBytes = 64, 16 << 10

// maxOriginalBytes is more than a batch can count: the ID is part of a key in the key-value store.
const maxOriginalBytes = 1024

// NameOriginal returns either the ReplayOfHeader of a copy, or the suffix of its transaction ID. The copy has that many
// other headers, of that size together. Both results are empty for an ID that no batch can hold.
func NameOriginal(original string, headers, headerBytes int) (replayOf, suffix string) {
	switch {
	case len(original) > maxOriginalBytes:
		return "", ""
	case !hasRoom(headers, headerBytes+len(ReplayOfHeader)+len(original)):
		return "", ReplayOfInfix + original
	default:
		return original, ""
	}
}

// NameFirst is NameOriginal for the FirstIDHeader. Its suffix precedes that of NameOriginal.
func NameFirst(first uuid.UUID, headers, headerBytes int) (header, suffix string) {
	if !hasRoom(headers, headerBytes+len(FirstIDHeader)+idBytes) {
		return "", FirstIDInfix + first.String()
	}
	return first.String(), ""
}

// hasRoom reports whether one more header can follow that many others, if all together have this size.
func hasRoom(headers, totalBytes int) bool {
	return headers < maxHeaders && totalBytes <= maxHeaderBytes
}
