package kafka

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka/topicconfig"
	"waggle/broker"
	"waggle/fault"
)

const (
	// topicMinTimeout applies when a request asks for less. Kafka would continue in the background; here the work ends
	// with the request.
	topicMinTimeout = 5 * time.Second
	topicMaxTimeout = time.Minute
	// topicConfigTimeout is for the requests about settings, which carry no timeout.
	topicConfigTimeout = 10 * time.Second
	// topicMaxEntries bounds the topics or resources of one administrative request.
	topicMaxEntries = 10_000
)

// topicRefusal is an error with its Kafka code.
type topicRefusal struct {
	kind    *kerr.Error
	message string
}

func (r *topicRefusal) Error() string { return r.message }

func refuseTopic(kind *kerr.Error, format string, args ...any) error {
	return &topicRefusal{kind: kind, message: fmt.Sprintf(format, args...)}
}

var (
	errTopicRepeated = refuseTopic(kerr.InvalidRequest, "the request names this topic more than once")
	errTopicEntries  = refuseTopic(kerr.InvalidRequest, "a request may name at most %d topics", topicMaxEntries)
	errTopicName     = refuseTopic(kerr.InvalidTopicException,
		"a topic name has 1 to %d letters, digits, '.', '_' or '-', and is not '.' or '..'", maxTopicName)
)

// topicAPIs returns Metadata and the requests that administer topics or describe the cluster.
func (s *Server) topicAPIs() []api {
	return []api{
		s.metadataAPI(),
		handle(kmsg.CreateTopics, 0, 7, settled(s, s.createTopics)),
		handle(kmsg.DeleteTopics, 0, 6, settled(s, s.deleteTopics)),
		handle(kmsg.CreatePartitions, 0, 3, settled(s, s.createPartitions)),
		handle(kmsg.DescribeConfigs, 0, 4, s.describeConfigs),
		handle(kmsg.AlterConfigs, 0, 2, settled(s, s.replaceConfigs)),
		handle(kmsg.IncrementalAlterConfigs, 0, 1, settled(s, s.alterConfigs)),
		handle(kmsg.AlterPartitionAssignments, 0, 0, settled(s, s.reassign)),
		handle(kmsg.ListPartitionReassignments, 0, 0, listReassignments),
		handle(kmsg.DescribeLogDirs, 0, 4, s.describeLogDirs),
		handle(kmsg.DescribeCluster, 0, 2, s.describeCluster),
		handle(kmsg.DescribeACLs, 0, 3, describeACLs),
	}
}

// hasAnyRole reports whether the sender may read the Metadata of every topic.
func (c *call) hasAnyRole() bool { return c.may(auth.ReadOnly) || c.may(auth.WriteOnly) }

// topicContext limits a request to the time that it asks for, within bounds.
func topicContext(ctx context.Context, timeoutMillis int32) (context.Context, context.CancelFunc) {
	timeout := time.Duration(timeoutMillis) * time.Millisecond
	return context.WithTimeout(ctx, min(max(timeout, topicMinTimeout), topicMaxTimeout))
}

// topicOutcome returns the error code and message for one entry of an administrative request.
func (s *Server) topicOutcome(err error) (code int16, message *string) {
	if err == nil {
		return 0, nil
	}
	kind, text := s.topicFailure(err)
	return kind.Code, &text
}

func (s *Server) topicFailure(err error) (kind *kerr.Error, message string) {
	var refusal *topicRefusal
	var setting *topicconfig.Error
	switch {
	case errors.As(err, &refusal):
		return refusal.kind, refusal.message
	case errors.As(err, &setting) && setting.Malformed:
		return kerr.InvalidRequest, setting.Error()
	case errors.As(err, &setting):
		return kerr.InvalidConfig, setting.Error()
	case errors.As(err, new(*broker.InvalidOptionError)): // such as no retention for a queue with a size limit
		return kerr.InvalidConfig, err.Error()
	case errors.Is(err, broker.ErrTopicExists):
		return kerr.TopicAlreadyExists, "the topic already exists"
	case errors.Is(err, broker.ErrUnknownTopic):
		return kerr.UnknownTopicOrPartition, "the topic does not exist"
	case errors.Is(err, broker.ErrKeyedMessages):
		return kerr.PolicyViolation, broker.ErrKeyedMessages.Error()
	case errors.Is(err, broker.ErrLimit):
		return kerr.PolicyViolation, "WG0404 the tenant has reached its queue limit: delete unused topics"
	}

	cause := broker.CauseOf(err)
	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if cause.Reason == fault.Internal && !interrupted {
		s.log.Error("kafka topic request failed", zap.String("code", "WG0910"), zap.Error(err))
		return kerr.UnknownServerError, "internal error: see the broker's log"
	}
	// Administrative clients report this code as retriable, and do not assume that nothing has changed.
	return kerr.RequestTimedOut, "the database did not complete the request: retry it"
}

// topicsDistinct returns the first occurrence of each value, in order.
func topicsDistinct[T comparable](values []T) []T {
	seen := make(map[T]bool, len(values))
	var distinct []T
	for _, value := range values {
		if !seen[value] {
			seen[value] = true
			distinct = append(distinct, value)
		}
	}
	return distinct
}

// topicEntry is one entry of an administrative request. refusal is set if it must not be carried out.
type topicEntry[T any] struct {
	request T
	refusal error
}

// topicEntries returns one entry per key, in order. As in Kafka, a repeated key is refused and answered once.
func topicEntries[T any, K comparable](requests []T, key func(T) K) []topicEntry[T] {
	positions := map[K]int{}
	var entries []topicEntry[T]
	for _, request := range requests {
		if position, repeated := positions[key(request)]; repeated {
			entries[position].refusal = errTopicRepeated
			continue
		}

		entry := topicEntry[T]{request: request}
		if len(requests) > topicMaxEntries {
			entry.refusal = errTopicEntries
		}
		positions[key(request)] = len(entries)
		entries = append(entries, entry)
	}
	return entries
}
