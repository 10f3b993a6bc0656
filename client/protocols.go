package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// GroupProtocols is a consumer group as its Kafka and SQS clients see it.
type GroupProtocols struct {
	// Kafka is nil unless a Kafka group of that name reads the queue.
	Kafka *KafkaMembership `json:"kafka,omitempty"`
	// SQS is nil except for the group "sqs".
	SQS *SQSCounts `json:"sqs,omitempty"`
}

// KafkaMembership is a Kafka group as seen from one of its topics.
type KafkaMembership struct {
	// State is Empty, PreparingRebalance, CompletingRebalance, Reconciling or Stable.
	State string `json:"state"`
	// MemberCount counts the members whose sessions have not ended.
	MemberCount int64 `json:"memberCount"`
	// Members are the oldest 100 of them.
	Members []KafkaMember `json:"members"`
	// Protocol is the group.protocol of its members: classic or consumer.
	Protocol string `json:"protocol,omitempty"`
}

// KafkaMember is a Kafka client in a group.
type KafkaMember struct {
	// ID is its member ID.
	ID string `json:"id"`
	// InstanceID is its group.instance.id, or empty.
	InstanceID string `json:"instanceId"`
	// ClientID is its client.id.
	ClientID string `json:"clientId"`
	// Host is the address from which it joined.
	Host string `json:"host"`
	// SeenAt is the time of its last recorded heartbeat.
	SeenAt time.Time `json:"seenAt"`
	// Partitions are those of the topic that are assigned to it. They are nil if its assignment cannot be read.
	Partitions []int32 `json:"partitions"`
}

// SQSCounts are the numbers that SQS's GetQueueAttributes reports.
type SQSCounts struct {
	// Visible messages can be received now.
	Visible int64 `json:"visible"`
	// InFlight messages have been received, and their visibility timeout has not ended.
	InFlight int64 `json:"inFlight"`
	// Delayed messages wait for the end of a delay.
	Delayed int64 `json:"delayed"`
}

// GroupProtocols describes a group on one queue. The result is empty if either does not exist.
func (a *Admin) GroupProtocols(ctx context.Context, group, queue string) (GroupProtocols, error) {
	path := "/api/v1/status/protocols?" + url.Values{"queue": {queue}, "group": {group}}.Encode()

	var got GroupProtocols
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path, key: queue}, &got)
	return got, err
}
