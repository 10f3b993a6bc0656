package topicconfig

import (
	"cmp"
	"strings"

	"waggle/api/kafka/produce"
)

var defaultLimits = limitsOf(nil)

// Limits returns the limits in a topic's stored settings.
func Limits(settings string) produce.Limits {
	// This runs for every append, and few topics set a limit.
	if !strings.Contains(settings, maxMessageBytes) && !strings.Contains(settings, ".max.ms") {
		return defaultLimits
	}
	return limitsOf(parseDeclared(settings))
}

func limitsOf(declared map[string]string) produce.Limits {
	return produce.Limits{
		Bytes:  int(numberOf(cmp.Or(declared[maxMessageBytes], definitions[maxMessageBytes].fallback))),
		Before: timestampLimit(declared, timestampBefore),
		After:  timestampLimit(declared, timestampAfter),
	}
}

// timestampLimit returns the limit in one direction. While that has its default value, declared or not, the limit for
// both directions applies.
func timestampLimit(declared map[string]string, name string) int64 {
	limit := cmp.Or(declared[name], noLimit)
	if limit == noLimit {
		limit = cmp.Or(declared[timestampDifference], noLimit)
	}
	return numberOf(limit)
}
