package difftest

import (
	"regexp"
	"strings"
)

// allowance is a difference from Apache Kafka that is intended.
type allowance struct {
	// line is its description in the docs.
	line string
	// pattern matches whole results of differences.
	pattern *regexp.Regexp
}

func allow(line string, patterns ...string) allowance {
	return allowance{line, regexp.MustCompile("^(" + strings.Join(patterns, "|") + ")$")}
}

var allowed = []allowance{
	allow("The default number of partitions differs, and so do the defaults of some [settings](#settings).",
		`-1 partitions: .*NumPartitions: 1 / 16`,
		`.*\[retention.ms\].Value: 604800000 / -1`,
		`.*\[min.compaction.lag.ms\].Value: 0 / 60000`,
		`.*\[max.message.bytes\].Value: 1048588 / 8388608`,
		`.*\[max.decompressed.message.bytes\].Value: 2147483639 / 67108864`,
		`.*\[message.timestamp.after.max.ms\].Value: 3600000 / 9223372036854775807`),
	allow("Some [settings](#settings) are refused, and so are more than 4,096 partitions.",
		`setting (retention.bytes|max.decompressed.message.bytes)=.*: ok / INVALID_CONFIG`,
		`setting (cleanup.policy=|.*=LogAppendTime|max.message.bytes=10000000): .*: ok / INVALID_CONFIG`,
		`4097 partitions: .*: ok / INVALID_PARTITIONS`),
	allow("Tiny segment sizes and the settings that Kafka 4 has removed are accepted.",
		`setting (segment.(index.)?bytes=1|message.downconversion.enable=true): .*: INVALID_CONFIG / ok`),
	allow("Sizes and counts beyond 32 bits and malformed lists of throttled replicas are accepted.",
		`setting (segment.(index.)?bytes|index.interval.bytes|min.insync.replicas)=2147483648: .*: INVALID_CONFIG / ok`,
		`setting \w+.replication.throttled.replicas=.*: INVALID_CONFIG / ok`),
	allow("Topics report `message.timestamp.difference.max.ms`, as in Kafka 3.",
		`.*\[message.timestamp.difference.max.ms\]: absent / ok`),
	allow("A default is reported under the topic setting's own name, and never as a setting of the cluster.",
		`synonyms: .*ConfigSynonyms.*`,
		`.*\[min.insync.replicas\].Source: (3 / 5|DYNAMIC_DEFAULT_BROKER_CONFIG / DEFAULT_CONFIG)`),
	allow("A topic may have more replicas than there are brokers.",
		`(3|17) replicas: .*: INVALID_REPLICATION_FACTOR / ok`),
	allow("Two topics may have names that differ only in `.` and `_`.",
		`colliding name: .*: INVALID_TOPIC_EXCEPTION / ok`),
	allow("CreateTopics returns settings in their stored form, and no topic ID if it only validates.",
		`setting .*Value: (TRUE / true|compact,compact / compact)`,
		`.*\[validated\].TopicID: set / .*`),
	allow("A topic that Metadata creates is in that same response.",
		`automatic creation: .*: UNKNOWN_TOPIC_OR_PARTITION / ok`),
	allow("There are no internal topics such as `__consumer_offsets`. Tools that use the group requests work.",
		`internal topic: .*: ok / UNKNOWN_TOPIC_OR_PARTITION`),
	allow("Authorized operations are reported only for groups.",
		`operations: .*AuthorizedOperations: \d+ / -2147483648`),
	allow("A retriable Produce error closes the connection, so that later batches cannot overtake the retry.",
		`.*: StaysOpen: \w+ / false`),
	allow("Produce returns -1 for the log's start, and for the append time of a repeated batch.",
		`.*: Produce.*\.(LogStartOffset|LogAppendTime): \d+ / -1`),
	allow("Produce to a forbidden topic name gets `INVALID_TOPIC_EXCEPTION`.",
		`no topic (a b|\.\.|x+): (Produce.* / INVALID_TOPIC_EXCEPTION|StaysOpen: true / absent)`),
	allow("A batch that is cut short or cannot be decompressed gets `CORRUPT_MESSAGE`.",
		`(bad gzip|cut batch): .*: (UNKNOWN_SERVER_ERROR|INVALID_RECORD) / CORRUPT_MESSAGE`),
	allow("A record without a timestamp gets the time of its append.",
		`no timestamp: Records.*Timestamp: -1 / \d+`),
	allow("A compacted topic accepts DeleteRecords, and keeps records without a key.",
		`compacted, (without a key|deleting records): .*: (INVALID_RECORD|POLICY_VIOLATION) / ok`),
	allow("A fetch ends at any record, where Kafka's ends with a producer's batch or a segment file.",
		`small fetch: Records\[[12]\]: .* / absent`,
		`compacted, from \d: Records.*: absent / "last"=""`),
	allow("Fetch opens no session.",
		`fetch session: Fetch.SessionID: \d+ / 0`),
	allow("ListOffsets accepts a partition that is named twice.",
		`repeated partition: .*: INVALID_REQUEST / ok`),
	allow("A search for the highest timestamp ignores deleted records.",
		`(partly|all) deleted, at -3: .*\.(Offset|Timestamp|LeaderEpoch): .*`),
	allow("Deleting records past a group's position moves its offset to the log's start, without metadata.",
		`offset of deleted records: .*Offset: 2 / 4`),
	allow("OffsetFetch returns no [leader epoch](#leader-epochs).",
		`commit with an epoch: OffsetFetch.*LeaderEpoch: set / -1`),
	allow("The list of all offsets of a group leaves out a committed -1.",
		`commit of -1: OffsetFetch.Groups.*: ok / absent`),
	allow("A member's commit to a group that does not exist gets `UNKNOWN_MEMBER_ID`.",
		`no group: OffsetCommit.*: ILLEGAL_GENERATION / UNKNOWN_MEMBER_ID`),
	allow("The empty group name cannot have offsets.",
		`empty group name: OffsetCommit.*: ok / INVALID_GROUP_ID`),
	allow("A group that never had members has the protocol type `consumer`, and is deleted with its last topic.",
		`(group without members|walk \d+): .*ProtocolType: "" / consumer`,
		`group of a deleted topic: .*State: Empty / Dead`),
	allow("DescribeGroups shows no assignments during a rebalance.",
		`(rebalancing|leader left): DescribeGroups.*MemberAssignment: .* / ""`),
	allow("A [transaction's](#transactions) records join the log at its commit, also for `read_uncommitted`.",
		`(open transaction|read uncommitted): .*HighWatermark: 2 / 0`,
		`read uncommitted: Records.* / absent`,
		`two writers: (Records\[\d\]: null=.* / null=.*|.*BaseOffset: 1 / 0)`),
	allow("Markers and aborted records take no offsets.",
		`(after a commit|after an abort|two writers): .*(HighWatermark|LastStableOffset|BaseOffset): [35] / 2`,
		`takeover: .*(HighWatermark|LastStableOffset): 2 / 0`,
		`(after an abort|takeover): .*AbortedTransactions\[0\]: ok / absent`),
	allow("With `read_uncommitted`, a log's end is unavailable while a transaction with offsets writes to it.",
		`read uncommitted: ListOffsets.*: ok / OFFSET_NOT_AVAILABLE`),
	allow("A transaction may last an hour by default, where Kafka allows 15 minutes.",
		`timeout of 3600000: .*: INVALID_TRANSACTION_TIMEOUT / ok`),
	allow("Taking over an open transaction raises the producer epoch by one, not two.",
		`takeover: .*ProducerEpoch: 3 / 2`),
	allow("A finished transaction has no start time.",
		`(after an? \w+|two writers|member in a transaction|(old|other) producer.*): .*StartTimestamp: set / -1`),
	allow("DescribeProducers lists only transactional producers.",
		`idempotent producers: .*ActiveProducers\[0\]: ok / absent`),
}
