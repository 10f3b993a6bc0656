package kafka

import (
	"context"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka/topicconfig"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

// maxDescribedBytes bounds the values in a DescribeConfigs response. Ordinary topics have under 1 KiB each.
const maxDescribedBytes = 16 << 20

var errDescribedBytes = refuseTopic(kerr.InvalidRequest, "the response is too large; describe fewer topics at once")

// configSnapshot holds what one DescribeConfigs request has read.
type configSnapshot struct {
	defaults broker.Options
	topics   map[string]broker.TopicDetails
	// err is set if the topics could not be read.
	err error
}

func (s *Server) describeConfigs(ctx context.Context, c *call, request *kmsg.DescribeConfigsRequest) kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, topicConfigTimeout)
	defer cancel()

	snapshot := s.readConfigs(ctx, c, request.Resources)
	response := request.ResponseKind().(*kmsg.DescribeConfigsResponse)
	size := 0
	for _, resource := range request.Resources {
		result := kmsg.NewDescribeConfigsResponseResource()
		result.ResourceType = resource.ResourceType
		result.ResourceName = resource.ResourceName

		settings, err := s.describeResource(c, resource, snapshot)
		if size > maxDescribedBytes {
			settings, err = nil, errDescribedBytes
		}
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		for _, setting := range settings {
			// As in Kafka, an empty list of names selects all settings, like a null one.
			if len(resource.ConfigNames) == 0 || slices.Contains(resource.ConfigNames, setting.Name) {
				result.Configs = append(result.Configs, describedConfig(setting, request))
				size += len(setting.Value)
			}
		}
		response.Resources = append(response.Resources, result)
	}
	return response
}

// readConfigs reads all requested topics in one statement.
func (s *Server) readConfigs(ctx context.Context, c *call, resources []kmsg.DescribeConfigsRequestResource,
) *configSnapshot {
	if len(resources) > topicMaxEntries {
		return &configSnapshot{err: errTopicEntries}
	}
	defaults, err := s.env.Broker.TopicDefaults()
	if err != nil {
		return &configSnapshot{err: err}
	}

	var names []string
	for _, resource := range resources {
		if resource.ResourceType == kmsg.ConfigResourceTypeTopic && validTopic(resource.ResourceName) {
			names = append(names, resource.ResourceName)
		}
	}
	topics, err := s.env.Broker.FindTopics(ctx, c.tenant, topicsDistinct(names))
	return &configSnapshot{defaults: defaults, topics: topics, err: err}
}

func (s *Server) describeResource(c *call, resource kmsg.DescribeConfigsRequestResource, snapshot *configSnapshot,
) ([]topicconfig.Setting, error) {
	isTopic := resource.ResourceType == kmsg.ConfigResourceTypeTopic
	if isTopic {
		if err := c.checkTopic(auth.ReadOnly, grant.ToSee(resource.ResourceName)); err != nil {
			return nil, err
		}
	}

	switch {
	case !c.mayTry(auth.ReadOnly):
		return nil, refuseTopic(kerr.ClusterAuthorizationFailed, "this request needs the read-only role")
	case snapshot.err != nil:
		return nil, snapshot.err
	case resource.ResourceType == kmsg.ConfigResourceTypeBroker:
		return s.describeBroker(resource.ResourceName, snapshot.defaults)
	case !isTopic:
		return nil, refuseTopic(kerr.InvalidRequest, "only topics and brokers have settings")
	case !validTopic(resource.ResourceName):
		return nil, errTopicName
	}

	topic, exists := snapshot.topics[resource.ResourceName]
	if !exists {
		return nil, broker.ErrUnknownTopic
	}
	return topicconfig.Describe(topic.Options, snapshot.defaults), nil
}

// describeBroker returns this broker's settings for any node ID, since brokers are configured alike.
func (s *Server) describeBroker(name string, defaults broker.Options) ([]topicconfig.Setting, error) {
	// The empty name asks for the cluster's dynamic defaults, and there are none.
	if name == "" {
		return nil, nil
	}

	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return nil, refuseTopic(kerr.InvalidRequest, "a broker is named by its node ID")
	}
	return topicconfig.DescribeBroker(int32(id), s.config.AutoCreate, defaults), nil
}

func describedConfig(setting topicconfig.Setting, request *kmsg.DescribeConfigsRequest,
) kmsg.DescribeConfigsResponseResourceConfig {
	config := kmsg.NewDescribeConfigsResponseResourceConfig()
	config.Name = setting.Name
	config.Value = kmsg.StringPtr(setting.Value)
	config.ReadOnly = setting.ReadOnly
	config.IsDefault = setting.Source == kmsg.ConfigSourceDefaultConfig
	config.Source = setting.Source
	config.ConfigType = setting.Type
	if request.IncludeDocumentation && setting.Documentation != "" {
		config.Documentation = kmsg.StringPtr(setting.Documentation)
	}
	if !request.IncludeSynonyms {
		return config
	}

	// Synonyms are the values at each level, in order of precedence.
	addSynonym := func(value string, source kmsg.ConfigSource) {
		synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
		synonym.Name, synonym.Value, synonym.Source = setting.Name, &value, source
		config.ConfigSynonyms = append(config.ConfigSynonyms, synonym)
	}
	addSynonym(setting.Value, setting.Source)
	if setting.Source == kmsg.ConfigSourceDynamicTopicConfig {
		addSynonym(setting.Default, kmsg.ConfigSourceDefaultConfig)
	}
	return config
}
