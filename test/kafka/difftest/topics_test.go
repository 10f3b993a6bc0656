package difftest

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// creation takes settings as name=value.
func creation(name string, partitions int32, settings ...string) *kmsg.CreateTopicsRequest {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	topics := []kmsg.CreateTopicsRequestTopic{topic}
	return &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: timeoutMillis, Topics: topics}
}

// create returns the first partition of a new topic.
func (s *session) create(name string, partitions int32, settings ...string) partition {
	s.change(creation(name, partitions, settings...))
	return partition{name, 0}
}

func (s *session) deleteTopic(name string) {
	topics := []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
	s.change(&kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMillis, Topics: topics})
}

func (s *session) grow(name string, count int32) {
	topics := []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: count}}
	s.change(&kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: timeoutMillis, Topics: topics})
}

func (s *session) metadata(name string) kmsg.MetadataResponseTopic {
	request := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	return s.do(request).(*kmsg.MetadataResponse).Topics[0]
}

func description(topic string, names ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names,
	}}}
}

func (s *session) alter(topic string, op kmsg.IncrementalAlterConfigOp, settings ...string) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceName: topic}
	resource.ResourceType = kmsg.ConfigResourceTypeTopic
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		config := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: op, Value: &value}
		resource.Configs = append(resource.Configs, config)
	}

	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1}
	request.Resources = append(request.Resources, resource)
	s.change(request)
	s.do(description(topic))
}

// validate asks whether a topic could be created.
func (s *session) validate(partitions int32, replicas int16, settings ...string) {
	request := creation("validated", partitions, settings...)
	request.ValidateOnly = true
	request.Topics[0].ReplicationFactor = replicas
	s.do(request)
}

func (s *session) topics() {
	s.at("new topic").create("a.b", 2)
	id := s.metadata("a.b").TopicID
	byID := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{TopicID: id}}}
	s.do(byID)
	s.at("existing topic").create("a.b", 1)
	s.at("colliding name").create("a_b", 1)
	s.at("longest name").create(strings.Repeat("x", 249), 1)

	for _, count := range []int32{1, 2, 3} {
		s.at("grow to %d", count).grow("a.b", count)
		s.metadata("a.b")
	}
	for _, count := range []int32{-2, -1, 0, 4097} {
		s.at("%d partitions", count).validate(count, 1)
	}
	for _, count := range []int16{-2, -1, 0, 3, 17} {
		s.at("%d replicas", count).validate(1, count)
	}

	repeated := creation("repeated", 1)
	repeated.Topics = append(repeated.Topics, repeated.Topics...)
	s.at("repeated topic").do(repeated)

	deletion := &kmsg.DeleteTopicsRequest{Version: 6, TimeoutMillis: timeoutMillis}
	deletion.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
	s.at("deletion by ID").change(deletion)
	s.do(deletion)
	s.do(byID)

	for _, name := range []string{"missing", "a b", "..", strings.Repeat("x", 250)} {
		s.at("no topic %.10s", name).metadata(name)
		s.grow(name, 2)
		s.alter(name, kmsg.IncrementalAlterConfigOpSet, "retention.ms=1000")
		s.touch(partition{name, 0})
		s.deleteTopic(name)
		s.create(name, 1)
	}

	automatic := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: true}
	automatic.Topics = []kmsg.MetadataRequestTopic{{Topic: new("automatic")}}
	s.at("automatic creation").do(automatic)
}

func (s *session) settings() {
	s.at("declared").create("declared", 1, "segment.ms=600000", "min.insync.replicas=2", "cleanup.policy=delete",
		"retention.ms=-1", "compression.type=lz4", "max.message.bytes=1048588", "local.retention.ms=-2")
	described := s.do(description("declared")).(*kmsg.DescribeConfigsResponse)
	var names []string
	for _, config := range described.Resources[0].Configs {
		if config.Name != "message.timestamp.difference.max.ms" { // only waggle reports it
			names = append(names, config.Name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		for _, value := range []string{"x", "-3", "-1", "0", "1", "TRUE", "2147483648"} {
			s.at("setting %s=%s", name, value).validate(1, 1, name+"="+value)
		}
	}

	s.at("set").alter("declared", kmsg.IncrementalAlterConfigOpSet, "retention.ms= 01500", "preallocate=FALSE")
	s.at("append").alter("declared", kmsg.IncrementalAlterConfigOpAppend, "cleanup.policy=compact,delete")
	s.at("subtract").alter("declared", kmsg.IncrementalAlterConfigOpSubtract, "cleanup.policy=delete")
	s.at("append to a number").alter("declared", kmsg.IncrementalAlterConfigOpAppend, "segment.ms=1")
	s.at("reset").alter("declared", kmsg.IncrementalAlterConfigOpDelete, "segment.ms", "flush.ms", "colour")
	s.at("set twice").alter("declared", kmsg.IncrementalAlterConfigOpSet, "segment.ms=1", "segment.ms=2")

	synonyms := description("declared", "cleanup.policy", "colour")
	synonyms.IncludeSynonyms = true
	s.at("synonyms").do(synonyms)

	s.at("replace").change(&kmsg.AlterConfigsRequest{Version: 2, Resources: []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "declared",
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "compression.type", Value: new("zstd")}},
	}}})
	s.do(description("declared"))

	for _, settings := range []string{
		"colour=blue", "cleanup.policy=", "cleanup.policy=compact,compact", "message.timestamp.type=LogAppendTime",
		"max.message.bytes=10000000", "min.compaction.lag.ms=2 max.compaction.lag.ms=1",
		"message.downconversion.enable=true", "leader.replication.throttled.replicas=0:1,1:2",
	} {
		s.at("setting %s", settings).validate(1, 1, strings.Fields(settings)...)
	}
}

func (s *session) cluster() {
	s.at("cluster").do(&kmsg.DescribeClusterRequest{Version: 2, EndpointType: 1})
	s.do(&kmsg.DescribeClusterRequest{Version: 2, EndpointType: 2})
	s.do(&kmsg.DescribeACLsRequest{
		Version: 3, ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	})
	s.do(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"a", "b"}})
	s.do(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: []string{"a"}, CoordinatorType: 1})
	s.at("operations").do(&kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true})
	s.at("internal topic").metadata("__consumer_offsets")

	s.at("reassignment").create("reassigned", 1)
	leader := s.metadata("reassigned").Partitions[0].Leader
	for _, replicas := range [][]int32{nil, {}, {leader}, {leader, leader}} {
		request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		request.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic:      "reassigned",
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
		}}
		s.do(request)
	}
	s.do(kmsg.NewPtrListPartitionReassignmentsRequest())
}
