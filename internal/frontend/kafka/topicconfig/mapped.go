package topicconfig

import (
	"maps"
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

// Alterable returns the names of the settings that have an effect.
func Alterable() []string { return slices.Sorted(maps.Keys(mappedValues(broker.Options{}))) }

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

// mappedOptions returns the queue options to set for the edited settings. values holds every mapped setting.
func mappedOptions(current broker.Options, values map[string]string, edited map[string]bool) (map[string]any, error) {
	options := map[string]any{}
	if edited[cleanupPolicy] || edited[retention] {
		if err := setCleanup(options, current, values); err != nil {
			return nil, err
		}
	}

	durations := []struct{ setting, option string }{
		{deleteRetention, "tombstoneSeconds"},
		{compactionLag, "compactionDelaySeconds"},
	}
	for _, duration := range durations {
		if !edited[duration.setting] {
			continue
		}
		millis, err := parseNumber(duration.setting, values[duration.setting], 0)
		if err != nil {
			return nil, err
		}
		options[duration.option] = min(ceilSeconds(millis), math.MaxInt32)
	}
	return options, nil
}

// setCleanup sets the options for cleanup.policy and retention.ms, which depend on each other.
func setCleanup(options map[string]any, current broker.Options, values map[string]string) error {
	policy := splitList(values[cleanupPolicy])
	unknown := func(member string) bool { return member != policyCompact && member != policyDelete }
	if len(policy) == 0 || slices.ContainsFunc(policy, unknown) {
		return refuse(cleanupPolicy, "must be delete, compact or compact,delete")
	}
	millis, err := parseNumber(retention, values[retention], -1)
	if err != nil {
		return err
	}

	// The option's 0 means unlimited, so the shortest retention is one second.
	seconds := max(ceilSeconds(millis), 1)
	if millis == -1 || seconds > math.MaxInt32 {
		seconds = 0
	}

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
	return nil
}

func ceilSeconds(millis int64) int64 {
	seconds := millis / 1000
	if millis%1000 > 0 {
		seconds++
	}
	return seconds
}

func formatMillis(seconds int) string { return strconv.FormatInt(int64(seconds)*1000, 10) }

// splitList returns the members of a comma-separated list.
func splitList(list string) []string {
	var members []string
	for member := range strings.SplitSeq(list, ",") {
		member = strings.TrimSpace(member)
		if member != "" {
			members = append(members, member)
		}
	}
	return members
}
