// Command goclients is the driver for sarama and kafka-go: goclients CLIENT COMMAND. ../README.md describes the
// commands. It is a module of its own, so that waggle does not depend on these clients.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

var (
	brokers  = strings.Split(os.Getenv("BROKERS"), ",")
	topic    = os.Getenv("TOPIC")
	group    = os.Getenv("GROUP")
	codec    = []byte(os.Getenv("CODEC"))
	password = os.Getenv("PASSWORD")
)

var commands = map[string]func(context.Context) error{
	"sarama produce":   saramaProduce,
	"sarama consume":   saramaConsume,
	"sarama transact":  saramaTransact,
	"kafka-go produce": kafkaGoProduce,
	"kafka-go consume": kafkaGoConsume,

	"sarama-1.38 produce":        oldSaramaDefault.produce,
	"sarama-1.38 consume":        oldSaramaDefault.consume,
	"sarama-1.38 transact":       oldSaramaDefault.transact,
	"sarama-1.38-legacy produce": oldSaramaLegacy.produce,
	"sarama-1.38-legacy consume": oldSaramaLegacy.consume,
}

func main() {
	command := commands[strings.Join(os.Args[1:], " ")]
	if command == nil || brokers[0] == "" {
		log.Fatal("usage: BROKERS=HOST:PORT goclients sarama[-1.38[-legacy]]|kafka-go produce|consume|transact")
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := command(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

// readRecords calls add for each line of standard input.
func readRecords(add func(key, value []byte)) error {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		key, value, _ := strings.Cut(lines.Text(), " ")
		add([]byte(key), []byte(value))
	}
	return lines.Err()
}

// transactionalProducer is a producer of either sarama release.
type transactionalProducer interface {
	BeginTxn() error
	AbortTxn() error
	CommitTxn() error
	Close() error
}

// abortThenCommit sends standard input in an aborted transaction and in a committed one, and closes the producer.
func abortThenCommit(producer transactionalProducer, send func(key, value []byte) error) error {
	type record struct{ key, value []byte }
	var records []record
	err := readRecords(func(key, value []byte) { records = append(records, record{key, value}) })
	if err != nil {
		return err
	}

	for _, end := range []func() error{producer.AbortTxn, producer.CommitTxn} {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		for _, r := range records {
			if err := send(r.key, r.value); err != nil {
				return err
			}
		}
		if err := end(); err != nil {
			return err
		}
	}
	return producer.Close()
}

func printRecord(partition int, offset int64, key, value []byte) {
	fmt.Printf("%d %d %s %s\n", partition, offset, key, value)
}
