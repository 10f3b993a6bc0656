package action

import (
	"cmp"
	"encoding/json"
	"fmt"
)

// The limits of SQS.
const (
	maxMessageBytes      = 1 << 20
	maxBatchEntries      = 10
	maxWaitSeconds       = 20
	maxDelaySeconds      = 15 * 60
	maxVisibilitySeconds = 12 * 60 * 60
)

// settings is the object "sqs" in a queue's stored options: the attributes that have no queue option, and the tags.
// The zero value holds the defaults. The members' names are stored, and never change.
type settings struct {
	// DelaySeconds is for standard queues. A FIFO queue's delay is its delayedProcessing.
	DelaySeconds int64 `json:"delaySeconds,omitempty"`
	// MaximumMessageSize is in bytes. Zero stands for maxMessageBytes.
	MaximumMessageSize int `json:"maximumMessageSize,omitempty"`
	// WaitSeconds is ReceiveMessageWaitTimeSeconds.
	WaitSeconds int64 `json:"waitSeconds,omitempty"`
	// DeadLetterQueue is the name of the redrive policy's target. It is empty without a policy.
	DeadLetterQueue string `json:"deadLetterQueue,omitempty"`
	// DeadLetterARN is that target as the client wrote it. Terraform waits until it reads the same text.
	DeadLetterARN string `json:"deadLetterArn,omitempty"`
	// MaxReceiveCount is zero without a redrive policy.
	MaxReceiveCount int `json:"maxReceiveCount,omitempty"`
	// ContentBasedDeduplication lets the body's SHA-256 stand for a missing deduplication ID.
	ContentBasedDeduplication bool `json:"contentBasedDeduplication,omitempty"`
	// DeduplicatePerGroup says that DeduplicationScope is messageGroup.
	DeduplicatePerGroup bool `json:"deduplicatePerGroup,omitempty"`
	// ThroughputPerGroup says that FifoThroughputLimit is perMessageGroupId. It has no effect.
	ThroughputPerGroup bool `json:"throughputPerGroup,omitempty"`
	// RedrivePermission is that of the RedriveAllowPolicy. It is empty without a policy.
	RedrivePermission string `json:"redrivePermission,omitempty"`
	// RedriveSources are the ARNs for the permission byQueue, as the client wrote them.
	RedriveSources []string `json:"redriveSources,omitempty"`
	// KeyReuseSeconds is KmsDataKeyReusePeriodSeconds, or zero if that was never set. It has no effect.
	KeyReuseSeconds int64 `json:"keyReuseSeconds,omitempty"`
	// ModifiedAt is the Unix time in seconds of the last SetQueueAttributes, or zero.
	ModifiedAt int64 `json:"modifiedAt,omitempty"`
	// Tags are the queue's tags.
	Tags map[string]string `json:"tags,omitempty"`
}

func (s *settings) maxMessageBytes() int { return cmp.Or(s.MaximumMessageSize, maxMessageBytes) }

// parseSettings reads a stored object. Empty text stands for the defaults.
func parseSettings(stored string) (s settings, err error) {
	if err := json.Unmarshal([]byte(cmp.Or(stored, "{}")), &s); err != nil {
		return s, fmt.Errorf("read the queue's SQS settings: %w", err)
	}
	return s, nil
}

// encodeOver returns the object to store. It keeps the members of the stored one that this build does not know.
func (s *settings) encodeOver(stored string) (json.RawMessage, error) {
	before, err := parseSettings(stored)
	if err != nil {
		return nil, err
	}
	known, err := membersOf(before)
	if err != nil {
		return nil, err
	}
	all, err := membersOf(json.RawMessage(cmp.Or(stored, "{}")))
	if err != nil {
		return nil, err
	}

	merged, err := membersOf(s)
	if err != nil {
		return nil, err
	}
	for name, value := range all {
		if known[name] == nil && merged[name] == nil {
			merged[name] = value
		}
	}
	return json.Marshal(merged)
}

// membersOf returns the members of a value's JSON form.
func membersOf(object any) (members map[string]json.RawMessage, err error) {
	text, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &members)
	return members, err
}
