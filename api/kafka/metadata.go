package kafka

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

const (
	// metadataTimeout is below the request timeouts of clients, so that they see the error of an outage.
	metadataTimeout = 5 * time.Second
	// metadataMaxTopics bounds the topics of a request and of a response. It is the default quota of a tenant.
	metadataMaxTopics = 100_000
	// metadataMaxPartitions bounds the partitions of a response. Further topics are listed without theirs.
	metadataMaxPartitions = 200_000
	// metadataMemory bounds the topics and partitions of all unwritten responses, at about 200 bytes each. Responses of
	// up to metadataSmall are not counted, so that they never wait behind large ones.
	metadataMemory = 2 * (metadataMaxTopics + metadataMaxPartitions)
	metadataSmall  = 512
)

var errMetadataTooLarge = errors.New("too many topics for one Metadata response")

// metadataTopic is a topic of a response, or the reason why it cannot be described.
type metadataTopic struct {
	broker.TopicSummary
	refusal *kerr.Error
	// unnamed is set if the request gave an ID that was not resolved.
	unnamed bool
}

// metadataAPI declares Metadata. Up to version 12 a response cannot fail as a whole, and clients take a topic that is
// missing from it for deleted. If the topics cannot be named, the connection closes: clients then keep what they know.
func (s *Server) metadataAPI() api {
	memory := semaphore.NewWeighted(metadataMemory)
	start := func(ctx context.Context, c *call, request kmsg.Request) pending {
		return func() reply {
			outcome, err := s.metadata(ctx, c, request.(*kmsg.MetadataRequest), memory)
			if err != nil {
				s.log.Debug("kafka metadata request failed", zap.Error(err))
				return reply{closes: true}
			}
			return outcome
		}
	}
	return api{key: kmsg.Metadata, min: 0, max: 12, start: start}
}

func (s *Server) metadata(ctx context.Context, c *call, request *kmsg.MetadataRequest, memory *semaphore.Weighted,
) (reply, error) {
	bounded, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()

	topics, err := s.metadataTopics(bounded, c, request)
	if err != nil {
		return reply{}, err
	}

	epoch := c.conn.epochs.ForMetadata(s.metadataEpoch(bounded, topics))

	var outcome reply
	if size := limitPartitions(topics); size > metadataSmall {
		if err := memory.Acquire(bounded, size); err != nil {
			return reply{}, err
		}
		outcome.release = func() { memory.Release(size) }
	}

	outcome.response = s.metadataResponse(request, topics, epoch)
	return outcome, nil
}

// limitPartitions refuses the topics whose partitions exceed the limit of a response. It returns the number of topics
// and partitions that the response will have.
func limitPartitions(topics []metadataTopic) int64 {
	var partitions int
	for i := range topics {
		topic := &topics[i]
		if partitions+topic.Partitions > metadataMaxPartitions {
			topic.refusal = kerr.LeaderNotAvailable
		}
		if topic.refusal == nil {
			partitions += topic.Partitions
		}
	}
	return int64(len(topics) + partitions)
}

func (s *Server) metadataResponse(request *kmsg.MetadataRequest, topics []metadataTopic, epoch int32) kmsg.Response {
	brokers := s.brokers()
	listed := s.withListed(brokers)

	response := request.ResponseKind().(*kmsg.MetadataResponse)
	response.ClusterID = kmsg.StringPtr(s.config.ClusterID)
	// Any broker can act as the controller. All name the same one, because some tools compare their responses.
	response.ControllerID = brokers[0].ID
	for _, b := range listed {
		entry := kmsg.NewMetadataResponseBroker()
		entry.NodeID, entry.Host, entry.Port = b.ID, b.Host, b.Port
		response.Brokers = append(response.Brokers, entry)
	}

	response.Topics = metadataEntries(brokers, topics, epoch, request.Version)
	return response
}

// metadataTopics returns the topics that a request asks for.
func (s *Server) metadataTopics(ctx context.Context, c *call, request *kmsg.MetadataRequest) ([]metadataTopic, error) {
	// Version 0 has no null array, and asks for all topics with an empty one.
	if request.Topics == nil || request.Version == 0 && len(request.Topics) == 0 {
		return s.metadataOfAll(ctx, c)
	}
	if len(request.Topics) > metadataMaxTopics {
		return nil, errMetadataTooLarge
	}

	var names []string
	var ids []uuid.UUID
	for _, topic := range request.Topics {
		// The Java client sends an empty name with an ID.
		if topic.Topic == nil || *topic.Topic == "" && topic.TopicID != uuid.Nil {
			ids = append(ids, topic.TopicID)
		} else {
			names = append(names, *topic.Topic)
		}
	}

	asksToCreate := request.Version < 4 || request.AllowAutoTopicCreation
	creates := asksToCreate && s.config.AutoCreate
	byName := s.metadataByName(ctx, c, topicsDistinct(names), creates)
	return slices.Concat(byName, s.metadataByID(ctx, c, topicsDistinct(ids))), nil
}

func (s *Server) metadataOfAll(ctx context.Context, c *call) ([]metadataTopic, error) {
	if !c.hasAnyRole() && c.grants.Empty() {
		return nil, nil
	}

	listed, err := s.env.Broker.ListTopics(ctx, c.tenant, metadataMaxTopics+1)
	if err != nil {
		return nil, err
	}
	if len(listed) > metadataMaxTopics {
		// Only queues that no Kafka client has used may be left out. They come last.
		if listed[metadataMaxTopics].Marked {
			return nil, errMetadataTooLarge
		}
		listed = listed[:metadataMaxTopics]
	}

	listed = slices.DeleteFunc(listed, func(topic broker.TopicSummary) bool { return !c.sees(topic.Name) })
	topics := make([]metadataTopic, len(listed))
	for i, summary := range listed {
		topics[i].TopicSummary = summary
	}
	return topics, nil
}

func (s *Server) metadataByName(ctx context.Context, c *call, names []string, creates bool) []metadataTopic {
	found, err := s.env.Broker.FindTopics(ctx, c.tenant, names)

	topics := make([]metadataTopic, len(names))
	for i, name := range names {
		topic := &topics[i]
		topic.Name = name
		details, exists := found[name]

		switch {
		case !c.sees(name):
			c.reportMissing(grant.ToSee(name))
			topic.refusal = kerr.TopicAuthorizationFailed
		case !validTopic(name):
			topic.refusal = kerr.InvalidTopicException
		case err != nil:
			topic.refusal = kerr.LeaderNotAvailable
		case exists:
			topic.TopicSummary = details.TopicSummary
		case creates && c.allows(auth.WriteOnly, grant.ToProduce(name)):
			*topic = s.metadataCreate(ctx, c, name)
		default:
			topic.refusal = kerr.UnknownTopicOrPartition
		}
	}
	return topics
}

// metadataCreate creates a topic with default settings, or finds the one that a racing request has created.
func (s *Server) metadataCreate(ctx context.Context, c *call, name string) metadataTopic {
	details, err := s.env.Broker.CreateTopic(ctx, broker.TopicRequest{Tenant: c.tenant, Name: name})
	if errors.Is(err, broker.ErrTopicExists) {
		return s.metadataByName(ctx, c, []string{name}, false)[0]
	}
	if err == nil {
		return metadataTopic{TopicSummary: details.TopicSummary}
	}

	topic := metadataTopic{refusal: kerr.LeaderNotAvailable}
	topic.Name = name
	if errors.Is(err, broker.ErrLimit) {
		topic.refusal = kerr.PolicyViolation
	}
	return topic
}

func (s *Server) metadataByID(ctx context.Context, c *call, ids []uuid.UUID) []metadataTopic {
	found, err := s.env.Broker.FindTopicsByID(ctx, c.tenant, ids)

	topics := make([]metadataTopic, len(ids))
	for i, id := range ids {
		topic := &topics[i]
		topic.ID = id
		details, exists := found[id]

		switch {
		case !c.hasAnyRole() && c.grants.Empty():
			topic.refusal = kerr.TopicAuthorizationFailed
		case err != nil:
			topic.refusal = kerr.LeaderNotAvailable
		case exists && validTopic(details.Name) && c.sees(details.Name):
			topic.TopicSummary = details.TopicSummary
		default:
			topic.refusal = kerr.UnknownTopicID
		}
		topic.unnamed = topic.refusal != nil
	}
	return topics
}

// metadataEntries encodes the topics. Each partition has the declared number of replicas, all in sync.
func metadataEntries(brokers []Broker, topics []metadataTopic, epoch int32, version int16,
) []kmsg.MetadataResponseTopic {
	replicas := replicaLists(brokers)
	entries := make([]kmsg.MetadataResponseTopic, len(topics))
	for i, topic := range topics {
		entry := &entries[i]
		entry.Default()
		entry.TopicID = topic.ID
		// The name may be null from version 12.
		if !topic.unnamed || version < 12 {
			entry.Topic = kmsg.StringPtr(topic.Name)
		}

		if topic.refusal != nil {
			entry.ErrorCode = topic.refusal.Code
			continue
		}

		entry.Partitions = make([]kmsg.MetadataResponseTopicPartition, topic.Partitions)
		for number := range entry.Partitions {
			partition := &entry.Partitions[number]
			partition.Default()
			partition.LeaderEpoch = epoch
			partition.Partition = int32(number)
			partition.Leader = owner(brokers, topic.Name, partition.Partition).ID
			partition.Replicas = replicas[partition.Leader][:min(topic.Replicas, maxReplicas)]
			partition.ISR = partition.Replicas
		}
	}
	return entries
}
