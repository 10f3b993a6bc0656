package contract

import (
	"encoding/json"
	"errors"
	"time"

	"waggle/broker/internal/options"
)

// Options are a queue's settings. It has a field for each queue option in docs/reference/options.md, such as
// LeaseTime for leaseTime. EverEncrypted says that encryption has been on at some time.
type Options options.Options

// MaxRetryDelay is the longest time a failed message can be withheld.
const MaxRetryDelay = options.MaxRetryDelay

// ParseOptions reads a stored options document, with defaults for what it lacks.
func ParseOptions(stored []byte) (Options, error) {
	parsed, err := options.Parse(stored)
	return Options(parsed), err
}

// ResolveOptions turns a stored options document into every option that this build knows, with its value.
func ResolveOptions(stored []byte) (map[string]any, error) {
	o, err := options.Parse(stored)
	if err != nil {
		return nil, err
	}
	return o.Echo(), nil
}

// MergeOptions is options.Merge with *InvalidOptionError as its error type.
func MergeOptions(stored []byte, created, replace bool, sent map[string]any) ([]byte, []string, error) {
	document, ignored, err := options.Merge(stored, created, replace, sent)
	if invalid, ok := errors.AsType[*options.InvalidError](err); ok {
		err = &InvalidOptionError{Invalid: invalid.Invalid, Reason: invalid.Reason}
	}
	return document, ignored, err
}

// minProducerWindow applies even without deduplication. Retention keeps segment rows at least as long.
const minProducerWindow = 15 * time.Minute

// ProducerWindow is how long the batches of idempotent producers are recognized. It is 0 for a queue that has not been
// used through the Kafka protocol.
func (o Options) ProducerWindow() time.Duration {
	queue := options.Options(o)
	if !queue.Topic() {
		return 0
	}
	return max(queue.DedupWindow(), minProducerWindow)
}

// TopicSettings returns the JSON text of the settings that Kafka clients have declared, or nothing.
func (o Options) TopicSettings() string { return (*options.Options)(&o).TopicSettings() }

// Besides options, TopicRequest.Change may return these keys. The broker only stores their values.
const (
	// TopicSettingsKey holds a map of strings, which Options.TopicSettings returns.
	TopicSettingsKey = "kafkaSettings"
	// TopicReplicasKey holds an int, which becomes TopicSummary.Replicas.
	TopicReplicasKey = "kafkaReplicas"
)

// EncodeTopics returns the stored form of a group's topic patterns, which is empty for none.
func EncodeTopics(topics []string) string {
	if len(topics) == 0 {
		return ""
	}
	encoded, _ := json.Marshal(topics) // strings always encode
	return string(encoded)
}

// DecodeTopics reads the stored form of a group's topic patterns.
func DecodeTopics(stored string) (topics []string) {
	if stored != "" {
		_ = json.Unmarshal([]byte(stored), &topics) // PostgreSQL has made it from an array of text
	}
	return topics
}
