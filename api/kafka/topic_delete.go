package kafka

import (
	"context"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

var errTopicID = refuseTopic(kerr.UnknownTopicID, "no topic has this ID")

// topicReference names a topic by name or by ID.
type topicReference struct {
	name  string
	named bool
	id    uuid.UUID
}

func (s *Server) deleteTopics(ctx context.Context, c *call, request *kmsg.DeleteTopicsRequest) kmsg.Response {
	ctx, cancel := topicContext(ctx, request.TimeoutMillis)
	defer cancel()

	var references []topicReference
	for _, name := range request.TopicNames {
		references = append(references, topicReference{name: name, named: true})
	}
	for _, topic := range request.Topics {
		reference := topicReference{id: topic.TopicID}
		if topic.Topic != nil {
			reference.name, reference.named = *topic.Topic, true
		}
		references = append(references, reference)
	}

	response := request.ResponseKind().(*kmsg.DeleteTopicsResponse)
	for _, entry := range topicEntries(references, func(r topicReference) topicReference { return r }) {
		topic, err := entry.request, entry.refusal
		if err == nil {
			topic, err = s.deleteTopic(ctx, c, topic)
		}

		result := kmsg.NewDeleteTopicsResponseTopic()
		result.TopicID = topic.id
		if topic.named {
			result.Topic = &topic.name
		}
		result.ErrorCode, result.ErrorMessage = s.topicOutcome(err)
		response.Topics = append(response.Topics, result)
	}
	return response
}

// deleteTopic deletes a topic's queue. It returns the reference, completed if the topic was found.
func (s *Server) deleteTopic(ctx context.Context, c *call, reference topicReference) (topicReference, error) {
	if !c.mayTry(auth.Admin) {
		return reference, refuseTopic(kerr.TopicAuthorizationFailed, "deleting a topic needs the admin role")
	}
	if reference.named == (reference.id != uuid.Nil) {
		return reference, refuseTopic(kerr.InvalidRequest, "give either the name of a topic or its ID")
	}

	topic, err := s.topicToDelete(ctx, c, reference)
	if err != nil {
		return reference, err
	}
	deleted, err := s.env.Broker.DeleteTopic(ctx, c.tenant, topic.TopicSummary)
	if err != nil {
		return reference, err
	}
	if !deleted {
		return reference, reference.missing()
	}

	s.log.Info("topic deleted", zap.Stringer("tenant", c.tenant), zap.String("queue", topic.Name),
		zap.String("subject", c.subject))
	return topicReference{name: topic.Name, named: true, id: topic.ID}, nil
}

// topicToDelete checks a name before it looks for the topic, so that a refusal does not tell whether that exists.
func (s *Server) topicToDelete(ctx context.Context, c *call, reference topicReference) (broker.TopicDetails, error) {
	if reference.named {
		if err := c.checkTopic(auth.Admin, grant.ToManage(reference.name)); err != nil {
			return broker.TopicDetails{}, err
		}
	}

	topic, err := s.resolveTopic(ctx, c, reference)
	if err != nil {
		return topic, err
	}
	return topic, c.checkTopic(auth.Admin, grant.ToManage(topic.Name))
}

// resolveTopic reads a topic of the sender's tenant. A queue whose name Kafka forbids counts as missing, and so
// does one that the sender may not see.
func (s *Server) resolveTopic(ctx context.Context, c *call, reference topicReference) (broker.TopicDetails, error) {
	var topic broker.TopicDetails
	if reference.named {
		found, err := s.env.Broker.FindTopics(ctx, c.tenant, []string{reference.name})
		if err != nil {
			return topic, err
		}
		topic = found[reference.name]
	} else {
		found, err := s.env.Broker.FindTopicsByID(ctx, c.tenant, []uuid.UUID{reference.id})
		if err != nil {
			return topic, err
		}
		topic = found[reference.id]
	}

	if !validTopic(topic.Name) || !c.sees(topic.Name) {
		return broker.TopicDetails{}, reference.missing()
	}
	return topic, nil
}

// missing returns the error for a reference that matches no topic.
func (r topicReference) missing() error {
	if r.named {
		return broker.ErrUnknownTopic
	}
	return errTopicID
}
