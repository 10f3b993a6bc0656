package main

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/Shopify/sarama"
	"github.com/segmentio/kafka-go"
)

// oldSarama is sarama 1.38.1. It does not ask the broker for its request versions, but derives them from a Kafka
// version, and commits with OffsetCommit 1.
type oldSarama struct{ version sarama.KafkaVersion }

var (
	oldSaramaDefault = oldSarama{sarama.DefaultVersion}
	// oldSaramaLegacy has the lowest version that allows groups. It sends and fetches message sets.
	oldSaramaLegacy = oldSarama{sarama.V0_10_2_0}
)

// config keeps the defaults that affect the protocol.
func (s oldSarama) config() *sarama.Config {
	sarama.Logger = log.Default()

	config := sarama.NewConfig()
	config.Version = s.version
	config.Net.SASL.Enable = password != ""
	config.Net.SASL.User = "test"
	config.Net.SASL.Password = password

	config.Producer.Return.Successes = true
	config.Producer.Partitioner = func(string) sarama.Partitioner { return oldSaramaMurmur2{} }

	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Interval = 200 * time.Millisecond
	config.Consumer.Group.Heartbeat.Interval = 500 * time.Millisecond
	return config
}

// oldSaramaMurmur2 borrows the hash of kafka-go, because this release has none.
type oldSaramaMurmur2 struct{}

func (oldSaramaMurmur2) RequiresConsistency() bool { return true }

func (oldSaramaMurmur2) Partition(message *sarama.ProducerMessage, count int32) (int32, error) {
	key, err := message.Key.Encode()
	if err != nil {
		return 0, err
	}

	partitions := make([]int, count)
	for i := range partitions {
		partitions[i] = i
	}
	return int32(kafka.Murmur2Balancer{}.Balance(kafka.Message{Key: key}, partitions...)), nil
}

func (s oldSarama) produce(context.Context) error {
	var messages []*sarama.ProducerMessage
	err := readRecords(func(key, value []byte) {
		message := sarama.ProducerMessage{Topic: topic, Key: sarama.ByteEncoder(key), Value: sarama.ByteEncoder(value)}
		messages = append(messages, &message)
	})
	if err != nil {
		return err
	}

	config := s.config()
	if err := config.Producer.Compression.UnmarshalText(codec); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	return errors.Join(producer.SendMessages(messages), producer.Close())
}

func (s oldSarama) consume(ctx context.Context) error {
	consumer, err := sarama.NewConsumerGroup(brokers, group, s.config())
	if err != nil {
		return err
	}

	// Consume returns at each rebalance.
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{topic}, oldSaramaPrinter{}); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return consumer.Close()
}

type oldSaramaPrinter struct{}

func (oldSaramaPrinter) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (oldSaramaPrinter) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (oldSaramaPrinter) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		printRecord(int(message.Partition), message.Offset, message.Key, message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func (s oldSarama) transact(context.Context) error {
	config := s.config()
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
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
