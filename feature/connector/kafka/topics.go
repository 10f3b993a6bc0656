package kafka

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxTopics bounds the topics whose metadata and buffers the producers of one destination keep.
const maxTopics = 1000

// topicSet decides which topics of a template the producers know.
//
// A producer keeps every topic that it was given, asks for all of them in each metadata request, and holds a record
// for seconds before it reports that its topic is missing. So it gets only topics that exist, and a topic is purged
// when it is gone or to make room.
type topicSet struct {
	producers []*client
	limit     int
	purging   sync.WaitGroup

	mu     sync.Mutex // guards topics and its values
	topics map[string]*topicUse
}

type topicUse struct {
	// sends counts the running sends. A purge would fail them, so it waits for zero.
	sends    int
	lastUsed time.Time
	exists   bool
	// purged is set once the topic admits no more sends, and closed when the producers have forgotten it.
	purged chan struct{}
}

func newTopicSet(producers ...*client) *topicSet {
	return &topicSet{producers: producers, limit: maxTopics, topics: map[string]*topicUse{}}
}

// use calls send if the topic exists.
func (s *topicSet) use(ctx context.Context, topic string, send func() error) error {
	exists, err := s.acquire(ctx, topic)
	if err != nil {
		return err
	}

	if !exists {
		// The client caches the response even for a missing topic, so that needs a purge too.
		if err := s.producers[0].checkExists(ctx, topic); err != nil {
			s.release(topic, false)
			return err
		}
	}

	err = send()
	s.release(topic, !isGone(err))
	return err
}

// isGone reports whether a topic was deleted, created again with another ID, or forbidden.
func isGone(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) ||
		errors.Is(err, kerr.TopicAuthorizationFailed)
}

// acquire counts a send, and reports whether the topic is known to exist.
func (s *topicSet) acquire(ctx context.Context, topic string) (exists bool, err error) {
	for {
		exists, purged := s.admit(topic)
		if purged == nil {
			return exists, nil
		}

		select {
		case <-purged:
		case <-ctx.Done():
			return false, s.producers[0].explain(topicError(topic, ctx.Err()))
		}
	}
}

// admit counts a send, or returns the channel of a purge that must end first.
func (s *topicSet) admit(topic string) (exists bool, purged <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()

	use := s.topics[topic]
	if use == nil {
		s.makeRoom()
		use = &topicUse{}
		s.topics[topic] = use
	}
	if use.purged != nil {
		return false, use.purged
	}

	use.sends++
	return use.exists, nil
}

func (s *topicSet) release(topic string, exists bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	use := s.topics[topic]
	use.sends--
	use.lastUsed = time.Now()
	use.exists = exists

	if !exists && use.purged == nil {
		use.purged = make(chan struct{})
	}
	if use.purged != nil && use.sends == 0 {
		s.startPurge(topic, use.purged)
	}
}

// makeRoom purges the least recently used idle topic if the set is full. The caller holds s.mu.
func (s *topicSet) makeRoom() {
	kept, oldest := 0, ""
	for topic, use := range s.topics {
		if use.purged != nil {
			continue
		}

		kept++
		if use.sends == 0 && (oldest == "" || use.lastUsed.Before(s.topics[oldest].lastUsed)) {
			oldest = topic
		}
	}

	if kept >= s.limit && oldest != "" {
		s.topics[oldest].purged = make(chan struct{})
		s.startPurge(oldest, s.topics[oldest].purged)
	}
}

// startPurge does not wait, because a purge waits for the producer's metadata request.
func (s *topicSet) startPurge(topic string, purged chan struct{}) {
	s.purging.Go(func() {
		defer close(purged)
		for _, producer := range s.producers {
			producer.PurgeTopicsFromClient(topic)
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.topics, topic)
	})
}

// checkExists fails for a topic that is missing or forbidden. It creates none.
func (c *client) checkExists(ctx context.Context, topic string) error {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}

	response, err := request.RequestWith(ctx, c.Client)
	if err != nil {
		return c.explain(fmt.Errorf("read Kafka's metadata: %w", err))
	}

	for _, described := range response.Topics {
		if err := kerr.ErrorForCode(described.ErrorCode); err != nil {
			return topicError(topic, err)
		}
	}
	return nil
}
