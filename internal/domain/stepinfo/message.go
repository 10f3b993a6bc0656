package stepinfo

import (
	"encoding/json"
	"fmt"
)

const (
	// MaxTopics limits the topics of one wait for a message.
	MaxTopics = 16
	// MaxTopicBytes limits a topic.
	MaxTopicBytes = 128
	// MaxUnread limits the messages that a job has been sent and has not received.
	MaxUnread = 1000
)

// Message is the value of KindReceive.
type Message struct {
	// Topic is the one that it was sent on.
	Topic string `json:"topic"`
	// Value is null if it was sent without one.
	Value json.RawMessage `json:"value"`
}

// CheckTopic refuses an invalid topic. The error begins with the field.
func CheckTopic(field, topic string) error { return checkText(field, topic, MaxTopicBytes) }

// CheckTopics refuses the invalid topics of a wait.
func CheckTopics(topics []string) error {
	if len(topics) == 0 || len(topics) > MaxTopics {
		return fmt.Errorf("topics must have 1 to %d elements", MaxTopics)
	}
	for _, topic := range topics {
		if err := CheckTopic("each of topics", topic); err != nil {
			return err
		}
	}
	return nil
}
