package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/topicconfig"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

func (s *Server) createTopics(ctx context.Context, c *call, request *kmsg.CreateTopicsRequest) kmsg.Response {
	ctx, cancel := topicContext(ctx, request.TimeoutMillis)
	defer cancel()

	response := request.ResponseKind().(*kmsg.CreateTopicsResponse)
	name := func(topic kmsg.CreateTopicsRequestTopic) string { return topic.Topic }
	for _, entry := range topicEntries(request.Topics, name) {
		result := kmsg.NewCreateTopicsResponseTopic()
		result.Topic = entry.request.Topic

		err := entry.refusal
		if err == nil {
			err = s.createTopic(ctx, c, entry.request, request.ValidateOnly, &result)
		}
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		response.Topics = append(response.Topics, result)
	}
	return response
}

// createTopic creates one topic and describes it in result.
func (s *Server) createTopic(ctx context.Context, c *call, topic kmsg.CreateTopicsRequestTopic, validateOnly bool,
	result *kmsg.CreateTopicsResponseTopic,
) error {
	if err := s.checkCreation(ctx, c, topic); err != nil {
		return err
	}
	if !validTopic(topic.Topic) {
		return errTopicName
	}
	partitions, err := topicPartitionCount(topic)
	if err != nil {
		return err
	}
	replicas, err := topicReplicaCount(topic)
	if err != nil {
		return err
	}
	defaults, err := s.env.Broker.TopicDefaults()
	if err != nil {
		return err
	}

	var edits []topicconfig.Edit
	for _, config := range topic.Configs {
		edits = append(edits, topicconfig.Edit{Name: config.Name, Value: config.Value})
	}
	options, err := topicconfig.Apply(defaults, defaults, edits)
	if err != nil {
		return err
	}
	options[broker.TopicReplicasKey] = replicas
	if partitions > 0 {
		options["keyPartitions"] = partitions
	}

	created, err := s.env.Broker.CreateTopic(ctx, broker.TopicRequest{
		Tenant:       c.tenant,
		Name:         topic.Topic,
		Change:       func(broker.Options) (map[string]any, error) { return options, nil },
		ValidateOnly: validateOnly,
	})
	if err != nil {
		return err
	}

	if !validateOnly {
		result.TopicID = created.ID
	}
	result.NumPartitions = int32(created.Partitions)
	result.ReplicationFactor = int16(created.Replicas)
	for _, setting := range topicconfig.Describe(created.Options, defaults) {
		config := kmsg.NewCreateTopicsResponseTopicConfig()
		config.Name = setting.Name
		config.Value = kmsg.StringPtr(setting.Value)
		config.ReadOnly = setting.ReadOnly
		config.Source = int8(setting.Source)
		result.Configs = append(result.Configs, config)
	}
	return nil
}

// checkCreation returns nil if the sender may create the topic. A producer may create what Metadata would create for
// it. Frameworks declare their topics at startup, so any grant for a topic is enough to learn that it exists.
func (s *Server) checkCreation(ctx context.Context, c *call, topic kmsg.CreateTopicsRequestTopic) error {
	need := grant.ToConfigure(topic.Topic)
	hasDefaults := topic.NumPartitions == -1 && topic.ReplicationFactor <= 1 &&
		len(topic.ReplicaAssignment) == 0 && len(topic.Configs) == 0
	if hasDefaults && s.config.AutoCreate {
		need = grant.ToProduce(topic.Topic)
	}
	if c.may(auth.ReadWrite) || c.grants.Allows(need) {
		return nil
	}

	if c.grants.Allows(grant.ToSee(topic.Topic)) {
		_, err := s.resolveTopic(ctx, c, topicReference{name: topic.Topic, named: true})
		if err == nil {
			return broker.ErrTopicExists
		}
		if !errors.Is(err, broker.ErrUnknownTopic) {
			return err
		}
	}
	return c.checkTopic(auth.ReadWrite, need)
}

// topicPartitionCount returns the number of partitions that a new topic asks for, or -1 for the default.
func topicPartitionCount(topic kmsg.CreateTopicsRequestTopic) (int, error) {
	count := int(topic.NumPartitions)
	if len(topic.ReplicaAssignment) > 0 {
		if topic.NumPartitions != -1 || topic.ReplicationFactor != -1 {
			return 0, refuseTopic(kerr.InvalidRequest,
				"with a replica assignment, the number of partitions and the replication factor must be -1")
		}
		count = len(topic.ReplicaAssignment)
	}

	if count != -1 && (count < 1 || count > broker.MaxTopicPartitions) {
		return 0, refuseTopic(kerr.InvalidPartitions,
			"a topic has 1 to %d partitions, or -1 for the default", broker.MaxTopicPartitions)
	}

	assigned := map[int32]bool{}
	for _, assignment := range topic.ReplicaAssignment {
		if assignment.Partition < 0 || int(assignment.Partition) >= count || assigned[assignment.Partition] {
			return 0, refuseTopic(kerr.InvalidReplicaAssignment, "assign each partition from 0 to %d once", count-1)
		}
		assigned[assignment.Partition] = true
	}
	return count, nil
}
