package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// QueueMode is the consumer group of pops that name none.
const QueueMode = "__QUEUE_MODE__"

const defaultWait = 30 * time.Second

// PopRequest asks for messages of a queue, of one partition of it, or, without Queue, of all queues with the given
// namespace and task.
type PopRequest struct {
	Queue     string
	Partition string
	Namespace string
	Task      string

	// Group is empty for queue mode.
	Group string
	// Batch caps the messages of the answer; zero leaves it to the broker.
	Batch int
	// MaxBytes, if positive, lowers the size limit of the answer, which is 32 MiB. The answer has at least one stored
	// segment: up to 1 MiB of messages, or one larger message.
	MaxBytes int
	// Partitions caps how many partitions the answer may claim; zero leaves it to the broker (one), below zero means
	// no cap.
	Partitions int
	// Autopilot has the broker choose what Batch and Partitions leave to it by what there is: many partitions at once when
	// each has little. It takes a Queue and a Group.
	Autopilot bool
	// Wait parks the call until there is something, for Timeout (30 s when zero) at most.
	Wait    bool
	Timeout time.Duration
	// AutoAck commits in the claim: at most once.
	AutoAck bool
	// Lease overrides the queue's lease time when positive; whole seconds.
	Lease time.Duration
	// Mode and From fix where a new group starts: "all" or "new", an RFC 3339 time or "now".
	Mode string
	From string
	// Conflation makes a new group receive only the newest message of each partition.
	Conflation bool
	// Compact asks for the binary encoding, which is faster to decode. The payloads then share one allocation. It is ignored with AutoAck.
	Compact bool
	// RawOnly, with Compact, allows a nil Data for a payload that is not JSON, which saves encoding it. Read such
	// messages with Message.Bytes.
	RawOnly bool
	// Delivery must be the group's mode, and sets it on the group's first pop. The default is PerPartition. With PerKey
	// and PerMessage, a zero Partitions means no cap, and Autopilot does not apply.
	Delivery DeliveryMode
	// PerKey is how many consecutive messages of one key the lease may hold with PerKey delivery, up to 10,000. The
	// default is 1.
	PerKey int
	// TaskDigests selects the jobs of some tasks from an app's queue. Package task sets it, in the form that
	// docs/reference/task-routes.md describes. The default is every task. Brokers up to 0.6.0 ignore it.
	TaskDigests string
}

// PopAnswer is a claim of one or more partitions under one lease.
type PopAnswer struct {
	Queue             string    `json:"queue"`
	Partition         string    `json:"partition"`
	PartitionID       string    `json:"partitionId"`
	LeaseID           string    `json:"leaseId"`
	Group             string    `json:"consumerGroup"`
	PartitionsClaimed int       `json:"partitionsClaimed"`
	Messages          []Message `json:"messages"`
	// Delivery is PerKey or PerMessage, and empty for partition delivery.
	Delivery DeliveryMode `json:"delivery,omitempty"`

	// Compact is set if the response was not JSON.
	Compact bool `json:"-"`

	// base is the name of the link to the broker that gave the answer: it remembers what it handed out.
	base string
	// nothingWaits says that no job waited behind the messages. Only the long polls of workers are told.
	nothingWaits bool
}

// Message is one delivered message. Messages of one partition are adjacent and in order.
type Message struct {
	ID              string          `json:"id"`
	TransactionID   string          `json:"transactionId"`
	TraceID         string          `json:"traceId"`
	Data            json.RawMessage `json:"data"`
	ProducerSub     string          `json:"producerSub"`
	CreatedAt       time.Time       `json:"createdAt"`
	PartitionID     string          `json:"partitionId"`
	Partition       string          `json:"partition"`
	LeaseID         string          `json:"leaseId"`
	Group           string          `json:"consumerGroup"`
	DeliveryAttempt int             `json:"deliveryAttempt"`

	Key           string            `json:"key,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	SchemaVersion uint32            `json:"schemaVersion,omitempty"`
	// Wire is set if the payload is not JSON, or the message has other parts that text cannot show.
	Wire *Wire `json:"wire,omitempty"`
	// Raw is a payload that is not JSON, if the response carried it as it is. Use Bytes, which works in every case.
	Raw []byte `json:"-"`

	// Delivery is that of the PopAnswer.
	Delivery DeliveryMode `json:"delivery,omitempty"`
	// Offset is the position in the partition with PerKey and PerMessage delivery, and zero otherwise.
	Offset int64 `json:"offset,omitempty"`
	// UncountedAttempts is the number of earlier deliveries that did not count towards retryLimit: snoozes and expired
	// leases. It needs PerKey or PerMessage delivery and PopRequest.Compact, or else is zero.
	UncountedAttempts int `json:"-"`
}

// Pop claims messages; nil and no error means that there were none. Cancelling ctx ends a parked pop, and the broker
// takes back what it was about to give.
//
// The error matches ErrDeliveryMismatch if r.Delivery is not the group's mode, and ErrDeliveryUnsupported if the broker
// is too old for it.
func (c *Client) Pop(ctx context.Context, r PopRequest) (*PopAnswer, error) {
	r.Timeout = r.timeout()

	pop := c.popOverHTTP
	if c.popsDirectly(r) {
		pop = c.popInProcess
	}
	got, err := pop(ctx, r)
	if err != nil {
		return nil, err
	}
	return c.acceptPop(ctx, r, got)
}

func (c *Client) popsDirectly(r PopRequest) bool { return c.config.Direct != nil && r.Queue != "" }

func (c *Client) popOverHTTP(ctx context.Context, r PopRequest) (*PopAnswer, error) {
	path, err := popPath(r)
	if err != nil {
		return nil, err
	}

	k := popCall(r)
	k.method, k.path, k.waits = http.MethodGet, path, r.Wait
	from, err := c.do(ctx, k)
	if err != nil || from.status == http.StatusNoContent {
		return nil, err
	}

	got, err := decodePop(from)
	if err != nil {
		return nil, fmt.Errorf("decode response to %s %s: %w", k.method, k.path, err)
	}
	got.base, got.Compact = from.from.Name, from.compact
	got.nothingWaits = from.nothingWaits
	return got, nil
}

// popCall returns the routing, encoding, retry rule and timeouts of a request that pops.
func popCall(r PopRequest) call {
	k := call{key: r.Queue + "\x00" + r.Group, once: r.AutoAck, messages: true, pops: true}
	if r.Compact && !r.AutoAck {
		k.compact, k.key = true, r.Queue // the broker that a Stream sends to has the messages cached
	}
	if r.Wait {
		k.timeout = r.timeout() + waitAllowance
	}
	return k
}

func decodePop(from *answer) (*PopAnswer, error) {
	switch {
	case from.compactV2:
		got, _, err := readCompactPopV2(from.body, from.compactV3)
		return got, err
	case from.compact:
		return readCompactPop(from.body)
	}
	return readPop(from.body)
}

func (r PopRequest) timeout() time.Duration {
	if r.Timeout <= 0 {
		return defaultWait
	}
	return r.Timeout
}

// checkTarget verifies that the request says what to pop from.
func (r PopRequest) checkTarget() error {
	switch {
	case r.Queue != "":
		return nil
	case r.Partition != "":
		return errors.New("pop from a partition requires a queue")
	case r.Namespace == "" && r.Task == "":
		return errors.New("pop requires a queue, a namespace or a task")
	}
	return nil
}

func popPath(r PopRequest) (string, error) {
	if err := r.checkTarget(); err != nil {
		return "", err
	}

	query := url.Values{}
	path := "/api/v1/pop"
	if r.Queue != "" {
		path += "/queue/" + url.PathEscape(r.Queue)
		if r.Partition != "" {
			path += "/partition/" + url.PathEscape(r.Partition)
		}
	} else {
		set(query, "namespace", r.Namespace)
		set(query, "task", r.Task)
	}
	set(query, "consumerGroup", r.Group)
	set(query, "subscriptionMode", r.Mode)
	set(query, "subscriptionFrom", r.From)
	if r.Batch != 0 {
		query.Set("batch", strconv.Itoa(r.Batch))
	}
	if r.MaxBytes > 0 {
		query.Set("maxBytes", strconv.Itoa(r.MaxBytes))
	}
	if r.Partitions != 0 {
		query.Set("partitions", strconv.Itoa(r.Partitions))
	}
	if r.Delivery != PerPartition {
		set(query, "delivery", string(r.Delivery))
	}
	if r.PerKey != 0 {
		query.Set("perKey", strconv.Itoa(r.PerKey))
	}
	set(query, "taskDigests", r.TaskDigests)
	if r.Conflation {
		query.Set("conflation", "true")
	}
	if r.Autopilot {
		query.Set("autopilot", "true")
	}
	if r.Wait {
		query.Set("wait", "true")
		query.Set("timeout", strconv.FormatInt(max(1, r.timeout().Milliseconds()), 10))
	}
	if r.AutoAck {
		query.Set("autoAck", "true")
	}
	if r.Lease > 0 {
		query.Set("leaseSeconds", strconv.FormatInt(max(1, int64(r.Lease/time.Second)), 10))
	}
	if len(query) > 0 {
		path += "?" + query.Encode()
	}
	return path, nil
}

func set(query url.Values, name, value string) {
	if value != "" {
		query.Set(name, value)
	}
}
