package topicconfig

import (
	"maps"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka/produce"
	"waggle/broker"
)

// DescribeBroker returns the broker settings that clients and tools look for, by name. All are read-only. defaults are
// the options of a new topic.
func DescribeBroker(id int32, autoCreate bool, defaults broker.Options) []Setting {
	topic := mappedValues(defaults)
	maps.Copy(topic, imposedValues(defaults, defaults))
	settings := []Setting{
		{Name: "auto.create.topics.enable", Value: strconv.FormatBool(autoCreate), Type: kmsg.ConfigTypeBoolean},
		{Name: "broker.id", Value: strconv.Itoa(int(id)), Type: kmsg.ConfigTypeInt},
		{Name: "default.replication.factor", Value: "1", Type: kmsg.ConfigTypeInt},
		{Name: "delete.topic.enable", Value: "true", Type: kmsg.ConfigTypeBoolean},
		{Name: "log.cleaner.delete.retention.ms", Value: topic[deleteRetention], Type: kmsg.ConfigTypeLong},
		{Name: "log.cleaner.min.compaction.lag.ms", Value: topic[compactionLag], Type: kmsg.ConfigTypeLong},
		{Name: "log.cleanup.policy", Value: topic[cleanupPolicy], Type: kmsg.ConfigTypeList},
		{Name: "log.message.timestamp.type", Value: "CreateTime", Type: kmsg.ConfigTypeString},
		{Name: "log.retention.bytes", Value: topic[retentionBytes], Type: kmsg.ConfigTypeLong},
		{Name: "log.retention.ms", Value: topic[retention], Type: kmsg.ConfigTypeLong},
		{Name: "message.max.bytes", Value: strconv.Itoa(produce.MaxBatchBytes), Type: kmsg.ConfigTypeInt},
		{Name: "min.insync.replicas", Value: "1", Type: kmsg.ConfigTypeInt},
		{Name: "num.partitions", Value: strconv.Itoa(defaults.KeyPartitions), Type: kmsg.ConfigTypeInt},
	}

	for i := range settings {
		settings[i].Source = kmsg.ConfigSourceStaticBrokerConfig
		settings[i].ReadOnly = true
	}
	return settings
}
