package broker

import (
	"cmp"
	"errors"
	"strings"
	"unicode/utf8"

	"waggle/broker/internal/options"
	"waggle/broker/internal/quota"
	"waggle/pg"
)

// maxName bounds names of queues, partitions and groups, in bytes.
const maxName = options.MaxName

// Limits bound what one tenant may have; 0 takes the default. They keep a runaway client from filling the catalog, and
// are counted now and then: a tenant may end up a little above them.
type Limits struct {
	Queues     int64
	Partitions int64
	Groups     int64
}

// DefaultLimits are those of a Config without any.
var DefaultLimits = Limits{Queues: 100_000, Partitions: 10_000_000, Groups: 100_000}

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

func newLimiter(db *pg.DB, limits Limits) *quota.Limiter {
	limits.Queues = cmp.Or(limits.Queues, DefaultLimits.Queues)
	limits.Partitions = cmp.Or(limits.Partitions, DefaultLimits.Partitions)
	limits.Groups = cmp.Or(limits.Groups, DefaultLimits.Groups)
	return quota.New(pg.TenantCounts(limits), db.CountTenant, dbTimeout)
}
