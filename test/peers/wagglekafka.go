package main

import (
	"context"
	"fmt"
)

// waggleKafka is one broker, used through its Kafka listener.
type waggleKafka struct {
	waggle
	address string
}

func (w *waggleKafka) name() string { return "waggle-kafka" }

func (w *waggleKafka) settings() string {
	return "one broker; consumed messages are deleted after a second; " + kafkaSettings
}

func (w *waggleKafka) consumers(work) int { return 1 }

func (w *waggleKafka) start(ctx context.Context, folder string) error {
	port, err := freePort()
	if err != nil {
		return err
	}

	w.address = fmt.Sprintf("127.0.0.1:%d", port)
	w.flags = []string{"--kafka-listen", w.address, "--kafka-advertise", w.address}
	return w.waggle.start(ctx, folder)
}

// topic uses HTTP, because Kafka has no setting for the retention of consumed messages.
func (w *waggleKafka) topic(ctx context.Context, task work) (topic, error) {
	const format = `{"queue":%q,"options":{"keyPartitions":%d,"retentionEnabled":true,"completedRetentionSeconds":1}}`
	name := fmt.Sprintf("peers-%d", w.topics.Add(1))
	if _, err := w.caller().post("/api/v1/configure", fmt.Appendf(nil, format, name, kafkaPartitions)); err != nil {
		return nil, err
	}
	return openKafkaTopic(ctx, w.address, name, task)
}
