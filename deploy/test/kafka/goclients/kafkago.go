package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
)

func kafkaGoSASL() sasl.Mechanism {
	if password == "" {
		return nil
	}
	return plain.Mechanism{Username: "test", Password: password}
}

// kafkaGoProduce is not idempotent, because the client's Writer cannot be.
func kafkaGoProduce(ctx context.Context) error {
	var messages []kafka.Message
	err := readRecords(func(key, value []byte) { messages = append(messages, kafka.Message{Key: key, Value: value}) })
	if err != nil {
		return err
	}

	writer := &kafka.Writer{
		Addr:         kafka.TCP(brokers...),
		Topic:        topic,
		Balancer:     kafka.Murmur2Balancer{},
		RequiredAcks: kafka.RequireAll,
		BatchTimeout: 20 * time.Millisecond,
		Transport:    &kafka.Transport{SASL: kafkaGoSASL()},
	}
	if err := writer.Compression.UnmarshalText(codec); err != nil {
		return err
	}
	return errors.Join(writer.WriteMessages(ctx, messages...), writer.Close())
}

func kafkaGoConsume(ctx context.Context) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers:           brokers,
		Topic:             topic,
		GroupID:           group,
		Dialer:            &kafka.Dialer{Timeout: 10 * time.Second, SASLMechanism: kafkaGoSASL()},
		HeartbeatInterval: 500 * time.Millisecond,
		CommitInterval:    200 * time.Millisecond,
		MaxWait:           2 * time.Second,
		ErrorLogger:       log.Default(),
	})

	for {
		message, err := reader.ReadMessage(ctx)
		if ctx.Err() != nil {
			return reader.Close()
		}
		if err != nil {
			return err
		}
		printRecord(message.Partition, message.Offset, message.Key, message.Value)
	}
}
