package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/IBM/sarama"
)

func saramaConfig() *sarama.Config {
	sarama.Logger = log.Default()

	config := sarama.NewConfig()
	config.Net.SASL.Enable = password != ""
	config.Net.SASL.User = "test"
	config.Net.SASL.Password = password

	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Partitioner = sarama.NewMurmur2Partitioner

	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 200 * time.Millisecond
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	return config
}

func saramaProduce(context.Context) error {
	var messages []*sarama.ProducerMessage
	err := readRecords(func(key, value []byte) {
		message := sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
		messages = append(messages, &message)
	})
	if err != nil {
		return err
	}

	config := saramaConfig()
	if err := config.Producer.Compression.UnmarshalText(codec); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	return errors.Join(producer.SendMessages(messages), producer.Close())
}

func saramaConsume(ctx context.Context) error {
	consumer, err := sarama.NewConsumerGroup(brokers, group, saramaConfig())
	if err != nil {
		return err
	}

	// Consume returns at each rebalance.
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{topic}, saramaPrinter{}); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return consumer.Close()
}

type saramaPrinter struct{}

func (saramaPrinter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaPrinter) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (saramaPrinter) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		printRecord(int(message.Partition), message.Offset, message.Key, message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func saramaTransact(context.Context) error {
	config := saramaConfig()
	config.Producer.Transaction.ID = topic
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	return abortThenCommit(producer, func(key, value []byte) error {
		message := sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
		_, _, err := producer.SendMessage(&message)
		return err
	})
}
