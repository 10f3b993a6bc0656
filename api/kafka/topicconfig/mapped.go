package topicconfig

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"waggle/broker"
)

// The names of the mapped settings.
const (
	cleanupPolicy   = "cleanup.policy"
	retention       = "retention.ms"
	deleteRetention = "delete.retention.ms"
	compactionLag   = "min.compaction.lag.ms"
)

// The members of cleanup.policy.
const (
	policyCompact = "compact"
	policyDelete  = "delete"
)

// mappedValues returns the mapped settings that describe a queue's options.
func mappedValues(options broker.Options) map[string]string {
	values := map[string]string{
		cleanupPolicy:   policyDelete,
		retention:       "-1",
		deleteRetention: formatMillis(options.TombstoneSeconds),
		compactionLag:   formatMillis(options.CompactionDelaySeconds),
	}

	if options.Compaction {
		values[cleanupPolicy] = policyCompact
		if options.RetentionEnabled {
			values[cleanupPolicy] = policyCompact + "," + policyDelete
		}
	}
	if options.RetentionSeconds > 0 && (options.RetentionEnabled || options.Compaction) {
		values[retention] = formatMillis(options.RetentionSeconds)
	}
	return values
}

// inEffect returns what mappedValues reports after a mapped setting has been set to a value.
func inEffect(name, value string) string {
	switch name {
	case cleanupPolicy:
		return strings.Join(slices.Sorted(slices.Values(splitList(value))), ",")
	case retention:
		if seconds := retentionSeconds(value); seconds > 0 {
			return formatMillis(seconds)
		}
		return "-1"
	default:
		return formatMillis(delaySeconds(value))
	}
}

// mappedOptions returns the queue options to set for the edited settings. values holds every mapped setting.
func mappedOptions(current broker.Options, values map[string]string, edited map[string]bool) map[string]any {
	options := map[string]any{}
	if edited[cleanupPolicy] || edited[retention] {
		setCleanup(options, current, values)
	}
	if edited[deleteRetention] {
		options["tombstoneSeconds"] = delaySeconds(values[deleteRetention])
	}
	if edited[compactionLag] {
		options["compactionDelaySeconds"] = delaySeconds(values[compactionLag])
	}
	return options
}

// setCleanup sets the options for cleanup.policy and retention.ms, which depend on each other.
func setCleanup(options map[string]any, current broker.Options, values map[string]string) {
	policy := splitList(values[cleanupPolicy])
	seconds := retentionSeconds(values[retention])

	compacts := slices.Contains(policy, policyCompact)
	enabled := seconds > 0 || current.RetentionEnabled
	if compacts {
		enabled = slices.Contains(policy, policyDelete)
	}

	options["compaction"] = compacts
	options["retentionSeconds"] = seconds
	options["retentionEnabled"] = enabled
	// retentionEnabled also governs this option, which must not start deleting messages as a side effect.
	if enabled && !current.RetentionEnabled {
		options["completedRetentionSeconds"] = 0
	}
}

// retentionSeconds converts retention.ms. The option's 0 means unlimited, so the shortest retention is one second.
func retentionSeconds(value string) int {
	millis := numberOf(value)
	seconds := max(ceilSeconds(millis), 1)
	if millis == -1 || seconds > math.MaxInt32 {
		return 0
	}
	return int(seconds)
}

func delaySeconds(value string) int { return int(min(ceilSeconds(numberOf(value)), math.MaxInt32)) }

func ceilSeconds(millis int64) int64 {
	seconds := millis / 1000
	if millis%1000 > 0 {
		seconds++
	}
	return seconds
}

func formatMillis(seconds int) string { return strconv.FormatInt(int64(seconds)*1000, 10) }
