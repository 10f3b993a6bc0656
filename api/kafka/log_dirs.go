package kafka

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	sizestore "waggle/api/kafka/logsize/store"
	"waggle/internal/domain/grant"
)

// logDir names the one log directory that each broker reports.
const logDir = "/waggle"

// describeLogDirs reports the sizes of the partitions that this broker leads. Consoles add up the responses of all
// brokers, and a partition is stored once whatever its replication factor, so its other replicas leave it out.
func (s *Server) describeLogDirs(ctx context.Context, c *call, request *kmsg.DescribeLogDirsRequest) kmsg.Response {
	response := request.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	if !c.mayTry(auth.ReadOnly) {
		// Before version 3, clients infer this error from the lack of directories.
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return response
	}

	ctx, cancel := context.WithTimeout(ctx, topicConfigTimeout)
	defer cancel()
	topics, err := s.logSizes(ctx, c, request.Topics)

	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = logDir
	dir.Topics = topics
	switch {
	case errors.Is(err, errMetadataTooLarge):
		dir.ErrorCode = kerr.PolicyViolation.Code
	case err != nil:
		s.log.Debug("kafka size lookup failed", zap.Error(err))
		dir.ErrorCode = kerr.KafkaStorageError.Code
	}
	response.Dirs = append(response.Dirs, dir)
	return response
}

// logSizes sends two statements. Null topics ask for all.
func (s *Server) logSizes(ctx context.Context, c *call, requested []kmsg.DescribeLogDirsRequestTopic,
) ([]kmsg.DescribeLogDirsResponseDirTopic, error) {
	names, numbers, err := s.ledPartitions(ctx, c, requested)
	if err != nil {
		return nil, err
	}
	sizes, err := sizestore.Sizes(ctx, s.env.DB, c.tenant, names, numbers)
	if err != nil {
		return nil, err
	}

	var topics []kmsg.DescribeLogDirsResponseDirTopic
	for i, name := range names {
		if i == 0 || names[i-1] != name {
			topics = append(topics, kmsg.DescribeLogDirsResponseDirTopic{Topic: name})
		}

		last := &topics[len(topics)-1]
		partition := kmsg.DescribeLogDirsResponseDirTopicPartition{Partition: numbers[i], Size: sizes[i]}
		last.Partitions = append(last.Partitions, partition)
	}
	return topics, nil
}

// ledPartitions returns the topic and number of each requested partition that this broker leads and the sender may
// read. Those of one topic are adjacent.
func (s *Server) ledPartitions(ctx context.Context, c *call, requested []kmsg.DescribeLogDirsRequestTopic,
) (names []string, numbers []int32, err error) {
	topics, wanted, err := s.logDirTopics(ctx, c, requested)
	if err != nil {
		return nil, nil, err
	}

	brokers := s.brokers()
	self := s.ownID(brokers)
	for _, topic := range topics {
		if !c.may(auth.ReadOnly) && !c.grants.Allows(grant.ToFetch(topic.Name)) {
			continue
		}

		for number := range int32(topic.Partitions) {
			_, isNamed := slices.BinarySearch(wanted[topic.Name], number)
			if (requested == nil || isNamed) && owner(brokers, topic.Name, number).ID == self {
				names = append(names, topic.Name)
				numbers = append(numbers, number)
			}
		}
		if len(names) > metadataMaxPartitions {
			return nil, nil, errMetadataTooLarge
		}
	}
	return names, numbers, nil
}

// logDirTopics returns the requested topics that exist, and the sorted partitions that the request names in each.
func (s *Server) logDirTopics(ctx context.Context, c *call, requested []kmsg.DescribeLogDirsRequestTopic,
) (topics []metadataTopic, wanted map[string][]int32, err error) {
	if requested == nil {
		topics, err = s.metadataOfAll(ctx, c)
		return topics, nil, err
	}
	if len(requested) > metadataMaxTopics {
		return nil, nil, errMetadataTooLarge
	}

	wanted = map[string][]int32{}
	for _, topic := range requested {
		if validTopic(topic.Topic) {
			wanted[topic.Topic] = append(wanted[topic.Topic], topic.Partitions...)
		}
	}

	found, err := s.env.Broker.FindTopics(ctx, c.tenant, slices.Collect(maps.Keys(wanted)))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		slices.Sort(wanted[name])
		topics = append(topics, metadataTopic{TopicSummary: found[name].TopicSummary})
	}
	return topics, wanted, err
}
