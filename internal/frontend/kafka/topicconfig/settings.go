package topicconfig

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/frontend/kafka/produce"
)

// noLimit is how Kafka writes an unlimited duration.
var noLimit = strconv.FormatInt(math.MaxInt64, 10)

// definition describes a setting that is accepted.
type definition struct {
	kind kmsg.ConfigType
	// value is reported for a setting that is not mapped. If it is empty, the setting is not reported.
	value string
	// check validates a value of a setting that is not mapped. It is nil for a mapped setting.
	check func(name, value string) error
	// documentation is shown by tools.
	documentation string
}

var definitions = map[string]definition{
	cleanupPolicy: {
		kind:          kmsg.ConfigTypeList,
		documentation: "delete, compact or both. compact is the queue option compaction.",
	},
	retention: {
		kind:          kmsg.ConfigTypeLong,
		documentation: "The queue option retentionSeconds. -1 is unlimited.",
	},
	deleteRetention: {kind: kmsg.ConfigTypeLong, documentation: "The queue option tombstoneSeconds."},
	compactionLag:   {kind: kmsg.ConfigTypeLong, documentation: "The queue option compactionDelaySeconds."},

	"compression.type": fixed(kmsg.ConfigTypeString,
		"producers may use any codec, and consumers receive uncompressed batches", "producer", "uncompressed"),
	"max.compaction.lag.ms": fixed(kmsg.ConfigTypeLong, "compaction runs continuously, without a deadline", noLimit),
	"max.message.bytes": fixed(kmsg.ConfigTypeInt,
		"every topic accepts batches of up to 8 MiB", strconv.Itoa(produce.MaxBatchBytes)),
	"message.timestamp.after.max.ms":      fixed(kmsg.ConfigTypeLong, "timestamps are not checked", noLimit),
	"message.timestamp.before.max.ms":     fixed(kmsg.ConfigTypeLong, "timestamps are not checked", noLimit),
	"message.timestamp.difference.max.ms": fixed(kmsg.ConfigTypeLong, "timestamps are not checked", noLimit),
	"message.timestamp.type": fixed(kmsg.ConfigTypeString,
		"records keep the producer's timestamp", "CreateTime"),
	"remote.storage.enable": fixed(kmsg.ConfigTypeBoolean, "all records are stored in PostgreSQL", "false"),
	"retention.bytes":       fixed(kmsg.ConfigTypeLong, "retention is by time only (retention.ms)", "-1"),

	"min.insync.replicas": {
		kind:          kmsg.ConfigTypeInt,
		value:         "1",
		check:         atLeast(1),
		documentation: "Has no effect: PostgreSQL does the replication.",
	},
	"follower.replication.throttled.replicas": {check: anyValue},
	"leader.replication.throttled.replicas":   {check: anyValue},
	"unclean.leader.election.enable":          {check: boolean},

	"file.delete.delay.ms":      {check: atLeast(0)},
	"flush.messages":            {check: atLeast(1)},
	"flush.ms":                  {check: atLeast(0)},
	"index.interval.bytes":      {check: atLeast(0)},
	"min.cleanable.dirty.ratio": {check: ratio},
	"preallocate":               {check: boolean},
	"segment.bytes":             {check: atLeast(1)},
	"segment.index.bytes":       {check: atLeast(1)},
	"segment.jitter.ms":         {check: atLeast(0)},
	"segment.ms":                {check: atLeast(1)},
}

// fixed defines a setting that accepts only the given values, and reports the first.
func fixed(kind kmsg.ConfigType, reason string, accepted ...string) definition {
	check := func(name, value string) error {
		if !slices.Contains(accepted, value) {
			return refuse(name, "can only be %s: %s", strings.Join(accepted, " or "), reason)
		}
		return nil
	}
	return definition{kind: kind, value: accepted[0], check: check, documentation: "Cannot change: " + reason + "."}
}

func atLeast(lowest int64) func(name, value string) error {
	return func(name, value string) error {
		_, err := parseNumber(name, value, lowest)
		return err
	}
}

func parseNumber(name, value string, lowest int64) (int64, error) {
	number, err := strconv.ParseInt(value, 10, 64)
	if err != nil || number < lowest {
		return 0, refuse(name, "must be a whole number of at least %d", lowest)
	}
	return number, nil
}

func boolean(name, value string) error {
	if !strings.EqualFold(value, "true") && !strings.EqualFold(value, "false") {
		return refuse(name, "must be true or false")
	}
	return nil
}

func ratio(name, value string) error {
	number, err := strconv.ParseFloat(value, 64)
	if err != nil || math.IsNaN(number) || number < 0 || number > 1 {
		return refuse(name, "must be a number from 0 to 1")
	}
	return nil
}

func anyValue(_, _ string) error { return nil }
