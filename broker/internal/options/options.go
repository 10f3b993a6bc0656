// Package options defines the options of a queue: their defaults, the values that they may have, and how a change is
// merged into the stored JSON document. A new option needs a field in Options and a rule in merge.go.
package options

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
)

// Options are a queue's settings as the data plane uses them. The zero value is never used: see Default.
type Options struct {
	LeaseTime                   int    `json:"leaseTime"`
	RetryLimit                  int    `json:"retryLimit"`
	RetryDelay                  int    `json:"retryDelay"`
	Priority                    int    `json:"priority"`
	MaxSize                     int    `json:"maxSize"`
	TTL                         int    `json:"ttl"`
	DeadLetterQueue             bool   `json:"deadLetterQueue"`
	DLQAfterMaxRetries          bool   `json:"dlqAfterMaxRetries"`
	DelayedProcessing           int    `json:"delayedProcessing"`
	WindowBuffer                int    `json:"windowBuffer"`
	RetentionEnabled            bool   `json:"retentionEnabled"`
	RetentionSeconds            int    `json:"retentionSeconds"`
	CompletedRetentionSeconds   int    `json:"completedRetentionSeconds"`
	MaxWaitTimeSeconds          int    `json:"maxWaitTimeSeconds"`
	EncryptionEnabled           bool   `json:"encryptionEnabled"`
	MinPopWaitTime              int    `json:"minPopWaitTime"`
	DedupWindowSeconds          int    `json:"dedupWindowSeconds"`
	RetentionSinkHold           string `json:"retentionSinkHold"`
	RetentionSinkHoldMaxSeconds int    `json:"retentionSinkHoldMaxSeconds"`
	// DeadLetterRetentionSeconds is how long dead letters are kept. With 0, the brokers' setting applies.
	DeadLetterRetentionSeconds int `json:"deadLetterRetentionSeconds,omitempty"`
	// KeyPartitions is the number of partitions that message keys are hashed to.
	KeyPartitions int `json:"keyPartitions"`
	// DefaultPartition receives the pushes that have no key and name no partition, or name "Default".
	DefaultPartition string `json:"defaultPartition"`
	// RetryBackoffMs is the delay after a message's first failure, 0 for none. It doubles up to RetryBackoffMaxMs.
	RetryBackoffMs    int `json:"retryBackoffMs"`
	RetryBackoffMaxMs int `json:"retryBackoffMaxMs"`
	// DeliveryLimit dead-letters a message whose lease keeps expiring, 0 for never.
	DeliveryLimit int `json:"deliveryLimit"`
	// Paused keeps all pops empty.
	Paused bool `json:"paused"`
	// Compaction removes a keyed message once its partition has a later one with that key.
	Compaction bool `json:"compaction"`
	// CompactionDelaySeconds is how long a superseded message is kept.
	CompactionDelaySeconds int `json:"compactionDelaySeconds"`
	// TombstoneSeconds is how long a null payload is kept after the older values of its key are gone.
	TombstoneSeconds int `json:"tombstoneSeconds"`
	// MaxBytes limits the stored size, with an estimate of row and index overhead. 0 is no limit.
	MaxBytes int64 `json:"maxBytes"`
	// WhenFull is "reject" or "dropOldest".
	WhenFull string `json:"whenFull"`
	// Storage is "database", "tiered" if old bodies move to the object store, or "direct" if large batches start there.
	Storage string `json:"storage"`
	// TierAfterSeconds is the age at which a body of a tiered queue moves.
	TierAfterSeconds int `json:"tierAfterSeconds"`
	// EverEncrypted says that the log may hold sealed segments whatever EncryptionEnabled says now. It is no option: it
	// is written when encryption is first switched on, and never taken away.
	EverEncrypted bool `json:"-"`

	// These have methods, so that they do not become fields of broker.Options.
	keyed, everCompacted, topic bool
	sqs                         string
	sqsDedupSince               int64
	topicSettings               string
	topicReplicas               int
	fullAt                      int64
	everTiered                  bool
}

// Markers are members of the stored document that brokers write, and users cannot.
const (
	everEncrypted = "everEncrypted"
	everCompacted = "everCompacted"
	// TopicMarker stores Topic.
	TopicMarker = "kafka"
)

const (
	// DefaultPartition is the default of the option whose name is DefaultPartitionOption.
	DefaultPartition = "Default"
	// DefaultPartitionOption is the name of Options.DefaultPartition.
	DefaultPartitionOption = "defaultPartition"
	// MaxKeyPartitions bounds Options.KeyPartitions.
	MaxKeyPartitions = 4096
	// MaxMinPopWait bounds Options.MinPopWaitTime, in milliseconds.
	MaxMinPopWait = 60000
	// MaxName bounds the names of queues, partitions and groups, in bytes.
	MaxName = 1024
	// MaxRetryDelay is the longest time a failed message can be withheld.
	MaxRetryDelay = 24 * time.Hour
)

// Default are those of a queue that nobody configured.
var Default = Options{
	LeaseTime: 60, RetryLimit: 3, RetryDelay: 1000, TTL: 3600, DeadLetterQueue: true, DLQAfterMaxRetries: true,
	DedupWindowSeconds: 3600, RetentionSinkHoldMaxSeconds: 604800, KeyPartitions: 16, RetryBackoffMaxMs: 300_000,
	CompactionDelaySeconds: 60, TombstoneSeconds: 86400, DefaultPartition: DefaultPartition, WhenFull: queuesize.Reject,
	Storage: objectref.StorageDatabase, TierAfterSeconds: objectref.DefaultTierAfterSeconds,
}

// Parse reads a stored options document. Keys that this build does not know stay in the document.
func Parse(document []byte) (Options, error) {
	stored := struct {
		Options
		Ever  bool `json:"everEncrypted"`
		Keyed bool `json:"keyed"`

		Compacted bool `json:"everCompacted"`
		Topic     bool `json:"kafka"`

		Settings json.RawMessage `json:"kafkaSettings"`
		Replicas int             `json:"kafkaReplicas"`

		SQS        json.RawMessage `json:"sqs"`
		DedupSince int64           `json:"sqsDedupSince"`

		FullAt int64 `json:"fullAt"`
		Tiered bool  `json:"everTiered"`
	}{Options: Default}
	err := json.Unmarshal(document, &stored)
	stored.EverEncrypted, stored.keyed = stored.Ever, stored.Keyed
	stored.everCompacted = stored.Compacted
	stored.topic = stored.Topic
	stored.topicSettings = string(stored.Settings)
	stored.topicReplicas = stored.Replicas
	stored.sqs = string(stored.SQS)
	stored.sqsDedupSince = stored.DedupSince
	stored.fullAt = stored.FullAt
	stored.everTiered = stored.Tiered
	stored.KeyPartitions = min(max(stored.KeyPartitions, 1), MaxKeyPartitions)
	if err != nil {
		return stored.Options, fmt.Errorf("read queue options: %w", err)
	}
	return stored.Options, nil
}

// Keyed is set before the first message is routed by key.
func (o *Options) Keyed() bool { return o.keyed }

// Markers returns what a push adds to the stored document.
func Markers(byKey bool) []byte {
	if byKey {
		return []byte(`{"keyed":true}`)
	}
	return []byte("{}")
}

// EverCompacted says that stored segments may change, whatever Compaction says now.
func (o *Options) EverCompacted() bool { return o.everCompacted }

// EverTiered says that the log may hold references, whatever Storage says now.
func (o *Options) EverTiered() bool { return o.everTiered }

// Topic is set when the queue is first used through the Kafka protocol.
func (o *Options) Topic() bool { return o.topic }

// TopicSettings is the JSON text of the settings that Kafka clients have declared, or empty.
func (o *Options) TopicSettings() string { return o.topicSettings }

// TopicReplicas is the replication factor that Kafka clients have declared, or 1.
func (o *Options) TopicReplicas() int { return max(o.topicReplicas, 1) }

// SQS is the JSON text of the settings that only the SQS protocol uses.
func (o *Options) SQS() string { return o.sqs }

// SQSDedupSince is the time of the last purge in Unix microseconds, or 0. An SQS send duplicates no older message.
func (o *Options) SQSDedupSince() int64 { return o.sqsDedupSince }

// retryJitter is the largest fraction added to a computed delay.
const retryJitter = 0.25

// Backoff is the delay after a message's nth failure. random is in [0, 1).
func (o *Options) Backoff(failures int, random float64) time.Duration {
	millis := math.Ldexp(float64(o.RetryBackoffMs), failures-1) * (1 + retryJitter*random)
	return time.Duration(min(millis, float64(o.RetryBackoffMaxMs))) * time.Millisecond
}

// DedupWindow is how long a transaction ID makes later pushes duplicates.
func (o *Options) DedupWindow() time.Duration {
	return time.Duration(o.DedupWindowSeconds) * time.Second
}

// KeepsLetters tells whether what runs out of retries is kept.
func (o *Options) KeepsLetters() bool { return o.DeadLetterQueue || o.DLQAfterMaxRetries }

// LookupWindow is how long a transaction id can be turned into its offset.
func (o *Options) LookupWindow() time.Duration {
	return time.Duration(max(o.DedupWindowSeconds, o.CompletedRetentionSeconds, 900)) * time.Second
}

// Echo is every known option with its value, for the answer of configure.
func (o *Options) Echo() map[string]any {
	text, err := json.Marshal(o)
	if err != nil {
		panic(err) // a struct of numbers, booleans and text
	}
	out := map[string]any{}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&out); err != nil {
		panic(err)
	}
	return out
}
