package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// QueueModeGroup is the consumer group of pops that name none.
const QueueModeGroup = "__QUEUE_MODE__"

// GroupSummary is one consumer group on one queue. MaxTimeLag is in seconds.
type GroupSummary struct {
	Name              string        `json:"name"`
	Queue             string        `json:"queueName"`
	Members           int64         `json:"members"`
	PartitionsWithLag int64         `json:"partitionsWithLag"`
	TotalLag          int64         `json:"totalLag"`
	MaxTimeLag        float64       `json:"maxTimeLag"`
	State             string        `json:"state"`
	SubscriptionMode  string        `json:"subscriptionMode"`
	SubscribedAt      *time.Time    `json:"subscriptionTimestamp"`
	Conflation        bool          `json:"conflation"`
	Settings          GroupSettings `json:"settings"`
	// MaxDueLag is nil if it equals MaxTimeLag, and from brokers up to 0.6.0. See DueLag.
	MaxDueLag *float64 `json:"maxDueLag,omitempty"`
	// PendingReplays counts the replayed dead letters among TotalLag. It is zero from brokers up to 0.7.0.
	PendingReplays int64 `json:"pendingReplays,omitempty"`
}

// DueLag returns the longest wait of a message that is due, in seconds. Unlike MaxTimeLag, it leaves out messages in a
// retry delay, those of a paused task, and those behind the key of either.
func (g *GroupSummary) DueLag() float64 {
	if g.MaxDueLag == nil {
		return g.MaxTimeLag
	}
	return *g.MaxDueLag
}

// Groups lists the tenant's consumer groups, one entry a group and queue.
func (a *Admin) Groups(ctx context.Context) ([]GroupSummary, error) {
	var got []GroupSummary
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/consumer-groups"}, &got)
	return got, err
}

// QueueGroups is Groups for one queue, and does not get slower with the others. An empty name selects all queues.
func (a *Admin) QueueGroups(ctx context.Context, queue string) ([]GroupSummary, error) {
	if queue == "" {
		return a.Groups(ctx)
	}

	var got []GroupSummary
	path := "/api/v1/consumer-groups?queue=" + url.QueryEscape(queue)
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &got)
	return got, err
}

// LaggingPartition is a partition that a group has not consumed for long.
type LaggingPartition struct {
	Group            string     `json:"consumer_group"`
	Queue            string     `json:"queue_name"`
	Partition        string     `json:"partition_name"`
	PartitionID      string     `json:"partition_id"`
	OffsetLag        int64      `json:"offset_lag"`
	TimeLagSeconds   float64    `json:"time_lag_seconds"`
	OldestUnconsumed *time.Time `json:"oldest_unconsumed_at"`
}

// Lagging lists the partitions with a message that waits for longer than the given time.
func (a *Admin) Lagging(ctx context.Context, atLeast time.Duration) ([]LaggingPartition, error) {
	path := "/api/v1/consumer-groups/lagging?minLagSeconds=" + strconv.FormatInt(int64(atLeast.Seconds()), 10)
	var got []LaggingPartition
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &got)
	return got, err
}

// GroupPartition is how far a group is in one partition.
type GroupPartition struct {
	Partition      string  `json:"partition"`
	TotalConsumed  int64   `json:"totalConsumed"`
	OffsetLag      int64   `json:"offsetLag"`
	TimeLagSeconds float64 `json:"timeLagSeconds"`
	LeaseActive    bool    `json:"leaseActive"`
	// Uncommitted says that a Kafka group has no committed offset here. TotalConsumed is then only where its lag
	// begins. Brokers before 0.7.0 do not report it.
	Uncommitted bool `json:"uncommitted,omitempty"`
}

// GroupQueue is a group on one queue.
type GroupQueue struct {
	Conflation bool             `json:"conflation"`
	Partitions []GroupPartition `json:"partitions"`
	Settings   GroupSettings    `json:"settings"`
	// Kafka is nil unless Kafka clients are members of the group.
	Kafka *KafkaGroup `json:"kafka,omitempty"`
}

// KafkaGroup is the membership of a group that Kafka clients use. It is the same in all of the group's topics.
type KafkaGroup struct {
	// State is PreparingRebalance, CompletingRebalance, Reconciling or Stable.
	State string `json:"state"`
	// Members counts the members whose sessions have not ended.
	Members int64 `json:"members"`
	// Protocol is the group.protocol of its members: classic or consumer.
	Protocol string `json:"protocol,omitempty"`
}

// Group describes a consumer group, by queue; an unknown one has no queues.
func (a *Admin) Group(ctx context.Context, group string) (map[string]GroupQueue, error) {
	var got map[string]GroupQueue
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: groupPath(group)}, &got)
	return got, err
}

// GroupDeletion is what DeleteGroup took away.
type GroupDeletion struct {
	Group           string `json:"consumerGroup"`
	Queue           string `json:"queueName,omitempty"`
	Partitions      int64  `json:"deletedPartitions"`
	MetadataDeleted bool   `json:"metadataDeleted"`
}

// DeleteGroup takes away a group's cursors, on one queue or, with an empty name, on all; with metadata its registration
// too, so that its next pop is a first one.
func (c *Client) DeleteGroup(ctx context.Context, group, queue string, metadata bool) (GroupDeletion, error) {
	path := groupPath(group)
	if queue != "" {
		path += "/queues/" + url.PathEscape(queue)
	}
	var got GroupDeletion
	k := call{method: http.MethodDelete, path: path + "?deleteMetadata=" + strconv.FormatBool(metadata), key: queue}
	_, err := c.doJSON(ctx, k, &got)
	return got, err
}

// SeekRequest moves a group's cursors on a queue, or on one partition of it. To is nil for the end.
type SeekRequest struct {
	Group     string
	Queue     string
	Partition string
	To        *time.Time
	// Offset, if set, is the next message of Partition to deliver, and replaces To.
	Offset *int64
}

// Seek moves cursors backwards or forwards, ends leases, and returns how many partitions it moved.
func (c *Client) Seek(ctx context.Context, r SeekRequest) (partitions int64, err error) {
	body := []byte(`{"toEnd":true}`)
	if r.To != nil {
		content, err := json.Marshal(map[string]string{"timestamp": r.To.UTC().Format("2006-01-02T15:04:05.000000Z")})
		if err != nil {
			return 0, fmt.Errorf("encode seek: %w", err)
		}
		body = content
	}
	if r.Offset != nil {
		body = fmt.Appendf(nil, `{"toEnd":false,"offset":%d}`, *r.Offset)
	}
	path := groupPath(r.Group) + "/queues/" + url.PathEscape(r.Queue)
	if r.Partition != "" {
		path += "/partitions/" + url.PathEscape(r.Partition)
	}
	var got struct {
		Updated           json.RawMessage `json:"updated"`
		PartitionsUpdated int64           `json:"partitionsUpdated"`
	}
	_, err = c.doJSON(ctx, call{method: http.MethodPost, path: path + "/seek", body: body, key: r.Queue}, &got)
	if r.Partition != "" && err == nil && string(got.Updated) != "false" && string(got.Updated) != "0" {
		return 1, nil
	}
	return got.PartitionsUpdated, err
}

func groupPath(group string) string { return "/api/v1/consumer-groups/" + url.PathEscape(group) }
