package topicconfig

import (
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/produce"
)

// noLimit is how Kafka writes an unlimited duration.
const noLimit = "9223372036854775807"

// The names of the settings that are not mapped, and that code refers to.
const (
	maxMessageBytes     = "max.message.bytes"
	timestampAfter      = "message.timestamp.after.max.ms"
	timestampBefore     = "message.timestamp.before.max.ms"
	timestampDifference = "message.timestamp.difference.max.ms"
	maxCompactionLag    = "max.compaction.lag.ms"
)

// The reasons why a setting cannot matter.
const (
	noCodec      = "Has no effect: the broker compresses what it stores, and consumers receive uncompressed batches."
	noFiles      = "Has no effect: there are no log files."
	noFlush      = "Has no effect: every write is committed to disk."
	noFormat     = "Has no effect: each client receives the format that it asks for."
	noReplicas   = "Has no effect: PostgreSQL does the replication."
	noShareGroup = "Has no effect: there are no share groups."
	noThreshold  = "Has no effect: compaction runs continuously, and waits only for min.compaction.lag.ms."
	noTiers      = "Has no effect without remote.storage.enable."
)

// definition describes a setting that is accepted.
type definition struct {
	valueType
	// fallback is the value of a setting that is not mapped, until it is set.
	fallback string
	// documentation is shown by tools.
	documentation string
}

// retired lists the settings that are reported only if they are set, because Kafka 4 has removed them. It has also
// removed timestampDifference, but release 0.4.0 reported that.
var retired = []string{"message.downconversion.enable", "message.format.version"}

// definitions has every topic setting of Kafka 3 and 4.
var definitions = map[string]definition{
	// Mapped.
	cleanupPolicy:   {policyList, "", "delete, compact or both. compact is the queue option compaction."},
	retention:       {long(-1), "", "The queue option retentionSeconds. -1 is unlimited."},
	deleteRetention: {long(0), "", "The queue option tombstoneSeconds."},
	compactionLag:   {long(0), "", "The queue option compactionDelaySeconds."},

	// Limits.
	maxMessageBytes: {
		integer(0, produce.MaxBatchBytes), strconv.Itoa(produce.MaxBatchBytes),
		"The largest batch that a Kafka producer may send.",
	},
	timestampAfter:      {long(0), noLimit, "How far a producer's timestamp may be ahead of the broker's clock."},
	timestampBefore:     {long(0), noLimit, "How far a producer's timestamp may be behind the broker's clock."},
	timestampDifference: {long(0), noLimit, "How far a producer's timestamp may differ from the broker's clock."},

	// Fixed. The second size is Kafka's default, which means that the topic adds no limit.
	"max.decompressed.message.bytes": fixed(kmsg.ConfigTypeInt,
		"every topic accepts 64 MiB after decompression", strconv.Itoa(produce.MaxPlainBytes), "2147483639"),
	"message.timestamp.type": fixed(kmsg.ConfigTypeString, "records keep the producer's timestamp", "CreateTime"),

	// Mirrored.
	remoteStorage:  mirror(kmsg.ConfigTypeBoolean, "use the queue option storage=tiered", "false"),
	retentionBytes: mirror(kmsg.ConfigTypeLong, "use retention.ms, or the queue option maxBytes", "-1"),

	// Tuning, with Kafka's defaults.
	"compression.type": {oneOf("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"), "producer", noCodec},

	"compression.gzip.level": {gzipLevel, "-1", noCodec},
	"compression.lz4.level":  {integer(1, 17), "9", noCodec},
	"compression.zstd.level": {integer(-131072, 22), "3", noCodec},

	"follower.replication.throttled.replicas": {replicaList, "", noReplicas},
	"leader.replication.throttled.replicas":   {replicaList, "", noReplicas},
	"min.insync.replicas":                     {wideInteger(1), "1", noReplicas},
	"unclean.leader.election.enable":          {boolean, "false", noReplicas},

	"file.delete.delay.ms": {long(0), "60000", noFiles},
	"flush.messages":       {long(1), noLimit, noFlush},
	"flush.ms":             {long(0), noLimit, noFlush},
	"index.interval.bytes": {wideInteger(0), "4096", noFiles},
	"preallocate":          {boolean, "false", noFiles},
	"segment.bytes":        {wideInteger(1), "1073741824", noFiles},
	"segment.index.bytes":  {wideInteger(1), "10485760", noFiles},
	"segment.jitter.ms":    {long(0), "0", noFiles},
	"segment.ms":           {long(1), "604800000", noFiles},

	maxCompactionLag:            {long(1), noLimit, noThreshold},
	"min.cleanable.dirty.ratio": {ratio, "0.5", noThreshold},

	"local.retention.bytes":        {long(-2), "-2", noTiers},
	"local.retention.ms":           {long(-2), "-2", noTiers},
	"remote.copy.lag.bytes":        {long(-1), "-1", noTiers},
	"remote.copy.lag.ms":           {long(-1), "0", noTiers},
	"remote.log.copy.disable":      {boolean, "false", noTiers},
	"remote.log.delete.on.disable": {boolean, "false", noTiers},

	"errors.deadletterqueue.group.enable": {boolean, "false", noShareGroup},
	"message.downconversion.enable":       {boolean, "true", noFormat},
	"message.format.version":              {formatVersion, "3.0-IV1", noFormat},
}

// names lists the keys of definitions in order.
var names = slices.Sorted(maps.Keys(definitions))

// fixed defines a setting that accepts only the given values, and reports the first until it is set.
func fixed(kind kmsg.ConfigType, reason string, accepted ...string) definition {
	values := oneOf(accepted...)
	values.kind = kind
	values.rule += ": " + reason
	return definition{values, accepted[0], "Cannot change: " + reason + "."}
}

// mirror defines a setting that reports a queue option, and that the value off switches off.
func mirror(kind kmsg.ConfigType, remedy, off string) definition {
	defined := fixed(kind, remedy, off)
	defined.documentation = "Applies to the whole topic, and can only be changed to " + off + ": " + remedy + "."
	return defined
}
