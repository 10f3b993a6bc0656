// Package kafka is the Kafka driver.
package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"waggle/internal/feature/connector"
)

// Driver consumes as a consumer group and produces with acks=all.
var Driver = connector.Driver{Consume: consume, Open: open}

func connect(c connector.Connection, options ...kgo.Opt) (*kgo.Client, error) {
	options = append(options, kgo.SeedBrokers(strings.Fields(strings.ReplaceAll(c.BootstrapServers, ",", " "))...), kgo.ClientID("waggle"))
	if strings.HasSuffix(c.SecurityProtocol, "SSL") {
		options = append(options, kgo.DialTLS())
	}
	if auth := (scram.Auth{User: c.SASLUsername, Pass: string(c.SASLPassword)}); strings.HasPrefix(c.SecurityProtocol, "SASL") {
		options = append(options, kgo.SASL(map[string]sasl.Mechanism{
			"PLAIN": plain.Auth{User: auth.User, Pass: auth.Pass}.AsMechanism(), "SCRAM-SHA-256": auth.AsSha256Mechanism(), "SCRAM-SHA-512": auth.AsSha512Mechanism(),
		}[cmp.Or(c.SASLMechanism, "PLAIN")]))
	}
	return kgo.NewClient(options...)
}

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	c, err := connect(source.Connection, kgo.ConsumerGroup(source.GroupID), kgo.ConsumeTopics(source.Topics...),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	for err = c.Ping(ctx); err == nil; c.AllowRebalance() {
		fetches := c.PollRecords(ctx, 500)
		if err := fetches.Err(); err != nil {
			return err
		}
		var messages []connector.Message
		for _, r := range fetches.Records() {
			id := fmt.Sprintf("%s/%d/%d/%d", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()) // a recreated topic reuses offsets
			m := connector.Message{Position: id, Key: string(r.Key), Body: r.Value, Header: http.Header{}}
			for _, h := range r.Headers {
				m.Header.Set(h.Key, string(h.Value))
			}
			messages = append(messages, m)
		}
		if err = store(ctx, messages); err == nil {
			err = c.CommitRecords(ctx, fetches.Records()...)
		}
	}
	return err
}

type sender struct{ *kgo.Client }

func open(d *connector.Destination) (connector.Sender, error) {
	// An idempotent producer cannot give up a request in flight, so it would ignore the timeout.
	c, err := connect(d.Connection, kgo.DefaultProduceTopic(d.Topic), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0), kgo.DisableIdempotentWrite())
	return sender{c}, err
}

func (s sender) Send(ctx context.Context, m connector.Message) error {
	r := &kgo.Record{Value: m.Body}
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	for name, values := range m.Header {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(values[0])})
	}
	err := s.ProduceSync(ctx, r).FirstErr()
	if errors.Is(err, kerr.MessageTooLarge) {
		return &connector.SendError{Err: err, Permanent: true}
	}
	return err
}
