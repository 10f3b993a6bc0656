package contract

import (
	"errors"
	"strings"
	"unicode/utf8"

	"waggle/broker/internal/options"
	"waggle/broker/internal/quota"
)

// maxName bounds names of queues, partitions and groups, in bytes.
const maxName = options.MaxName

// ErrLimit refuses to create a queue, partition or group beyond the tenant's limit.
var ErrLimit = quota.ErrExceeded

// ErrName refuses a name for which ValidName is false.
var ErrName = errors.New("name is too long or contains invalid characters")

// ValidName reports whether a queue, partition or group can have the name: at most options.MaxName bytes of UTF-8,
// without NUL.
func ValidName(name string) bool {
	return len(name) <= maxName && utf8.ValidString(name) && strings.IndexByte(name, 0) < 0
}

// CleanText replaces what PostgreSQL cannot store in text, NUL and invalid UTF-8, with U+FFFD.
func CleanText(text string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}
