package topicconfig

import (
	"cmp"
	"strings"

	"waggle/internal/frontend/kafka/produce"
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
		Before: numberOf(cmp.Or(declared[timestampBefore], declared[timestampDifference], noLimit)),
		After:  numberOf(cmp.Or(declared[timestampAfter], declared[timestampDifference], noLimit)),
	}
}
