package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/topicconfig"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

func (s *Server) createPartitions(ctx context.Context, c *call, request *kmsg.CreatePartitionsRequest) kmsg.Response {
	ctx, cancel := topicContext(ctx, request.TimeoutMillis)
	defer cancel()

	response := request.ResponseKind().(*kmsg.CreatePartitionsResponse)
	name := func(topic kmsg.CreatePartitionsRequestTopic) string { return topic.Topic }
	for _, entry := range topicEntries(request.Topics, name) {
		err := entry.refusal
		if err == nil {
			grow := func(current broker.Options) (map[string]any, error) { return topicGrowth(entry.request, current) }
			err = s.alterTopic(ctx, c, entry.request.Topic, request.ValidateOnly, grow)
		}

		result := kmsg.NewCreatePartitionsResponseTopic()
		result.Topic = entry.request.Topic
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		response.Topics = append(response.Topics, result)
	}
	return response
}

// topicGrowth returns the options that give a topic the requested number of partitions.
func topicGrowth(topic kmsg.CreatePartitionsRequestTopic, current broker.Options) (map[string]any, error) {
	count := int(topic.Count)
	added := count - current.KeyPartitions
	switch {
	case added <= 0:
		return nil, refuseTopic(kerr.InvalidPartitions,
			"the topic already has %d partitions, and their number can only grow", current.KeyPartitions)
	case count > broker.MaxTopicPartitions:
		return nil, refuseTopic(kerr.InvalidPartitions, "a topic has at most %d partitions", broker.MaxTopicPartitions)
	case len(topic.Assignment) > 0 && len(topic.Assignment) != added:
		return nil, refuseTopic(kerr.InvalidReplicaAssignment,
			"assign each of the %d new partitions, or none", added)
	}
	return map[string]any{"keyPartitions": count}, nil
}

// configResource identifies what a request for settings is about.
type configResource struct {
	kind kmsg.ConfigResourceType
	name string
}

func (s *Server) alterConfigs(ctx context.Context, c *call, request *kmsg.IncrementalAlterConfigsRequest,
) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, topicConfigTimeout)
	defer cancel()

	response := request.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	key := func(resource kmsg.IncrementalAlterConfigsRequestResource) configResource {
		return configResource{resource.ResourceType, resource.ResourceName}
	}
	for _, entry := range topicEntries(request.Resources, key) {
		err := entry.refusal
		if err == nil {
			var edits []topicconfig.Edit
			for _, config := range entry.request.Configs {
				edits = append(edits, topicconfig.Edit{Name: config.Name, Op: config.Op, Value: config.Value})
			}
			err = s.alterResource(ctx, c, key(entry.request), edits, request.ValidateOnly)
		}

		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType = entry.request.ResourceType
		result.ResourceName = entry.request.ResourceName
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		response.Resources = append(response.Resources, result)
	}
	return response
}

// replaceConfigs serves AlterConfigs, which also resets the settings that it does not name.
func (s *Server) replaceConfigs(ctx context.Context, c *call, request *kmsg.AlterConfigsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, topicConfigTimeout)
	defer cancel()

	response := request.ResponseKind().(*kmsg.AlterConfigsResponse)
	key := func(resource kmsg.AlterConfigsRequestResource) configResource {
		return configResource{resource.ResourceType, resource.ResourceName}
	}
	for _, entry := range topicEntries(request.Resources, key) {
		err := entry.refusal
		if err == nil {
			var edits []topicconfig.Edit
			for _, config := range entry.request.Configs {
				edits = append(edits, topicconfig.Edit{Name: config.Name, Value: config.Value})
			}
			err = s.alterResource(ctx, c, key(entry.request), topicconfig.ResetOthers(edits), request.ValidateOnly)
		}

		result := kmsg.NewAlterConfigsResponseResource()
		result.ResourceType = entry.request.ResourceType
		result.ResourceName = entry.request.ResourceName
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		response.Resources = append(response.Resources, result)
	}
	return response
}

// alterResource applies all edits of one resource, or none.
func (s *Server) alterResource(ctx context.Context, c *call, resource configResource, edits []topicconfig.Edit,
	validateOnly bool,
) error {
	if resource.kind != kmsg.ConfigResourceTypeTopic {
		return refuseTopic(kerr.InvalidRequest, "only topics can be altered: brokers are configured by their flags")
	}
	if !validTopic(resource.name) {
		return errTopicName
	}
	defaults, err := s.env.Broker.TopicDefaults()
	if err != nil {
		return err
	}

	apply := func(current broker.Options) (map[string]any, error) {
		return topicconfig.Apply(current, defaults, topicconfig.WithoutWriteBacks(current, defaults, edits))
	}
	return s.alterTopic(ctx, c, resource.name, validateOnly, apply)
}

// alterTopic sets the options that change returns for the topic's current ones.
func (s *Server) alterTopic(ctx context.Context, c *call, name string, validateOnly bool,
	change func(broker.Options) (map[string]any, error),
) error {
	if err := c.checkTopic(auth.ReadWrite, grant.ToConfigure(name)); err != nil {
		return err
	}
	if !validTopic(name) {
		return broker.ErrUnknownTopic
	}

	request := broker.TopicRequest{Tenant: c.tenant, Name: name, Change: change, ValidateOnly: validateOnly}
	_, err := s.env.Broker.AlterTopic(ctx, request)
	return err
}
