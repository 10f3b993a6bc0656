package pg

import (
	"context"
	"encoding/json"
)

// protectKafkaBacklog keeps a topic's new completed retention from deleting what its first groups have not committed.
// It takes the queue's stored options before and after a change.
func protectKafkaBacklog(ctx context.Context, tx Tx, queue int64, before, after []byte) error {
	if isTopicWithCompletedRetention(before) || !isTopicWithCompletedRetention(after) {
		return nil
	}
	_, err := tx.Exec(ctx, statement("kafka_protect_backlog"), queue)
	return err
}

func isTopicWithCompletedRetention(stored []byte) bool {
	var options struct {
		Kafka                     bool
		CompletedRetentionSeconds int64
	}
	_ = json.Unmarshal(stored, &options) // unreadable options count as defaults
	return options.Kafka && options.CompletedRetentionSeconds > 0
}
