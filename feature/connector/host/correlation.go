package host

import (
	"maps"
	"slices"
	"strings"

	"waggle/client"
	tables "waggle/internal/storage/usertable/store"
)

// correlationID returns the correlation ID in a stored message's headers, whose names may have any case, or "".
func correlationID(m *client.Message) string {
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		if strings.EqualFold(name, tables.CorrelationHeader) {
			return tables.CorrelationID(m.Headers[name])
		}
	}
	return ""
}
