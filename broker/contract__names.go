package broker

import (
	"errors"
	"strings"
	"unicode/utf8"

	"waggle/broker/internal/options"
	"waggle/broker/internal/quota"
)

// maxName bounds names of queues, partitions and groups, in bytes.
const maxName = options.MaxName

// ErrLimit refuses to make one more queue, partition or group for a tenant that has as many as it may.
var ErrLimit = quota.ErrExceeded

// errName refuses a name that storage cannot hold.
var errName = errors.New("name is too long or contains invalid characters")

func storableName(name string) bool {
	return len(name) <= maxName && utf8.ValidString(name) && strings.IndexByte(name, 0) < 0
}

// storableText makes any text one that storage can hold.
func storableText(text string) string {
	return strings.ReplaceAll(strings.ToValidUTF8(text, "\uFFFD"), "\x00", "\uFFFD")
}
