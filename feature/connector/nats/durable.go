package nats

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"waggle/feature/connector"
)

// createdFilter is the metadata key under which a durable records the filterSubject that it was created for.
const createdFilter = "waggle.filterSubject"

// openDurable returns a source's durable, and creates it if it is missing.
func openDurable(
	ctx context.Context,
	js jetstream.JetStream,
	source *connector.Source,
) (*jetstream.ConsumerInfo, error) {
	durable, err := js.Consumer(ctx, source.Stream, source.Durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		durable, err = js.CreateConsumer(ctx, source.Stream, newDurable(source))
	}

	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, fmt.Errorf("the stream does not exist; create it or correct its name: %w", err)
	}
	if err != nil {
		return nil, explain(js.Conn(), err)
	}
	return durable.CachedInfo(), nil
}

func newDurable(source *connector.Source) jetstream.ConsumerConfig {
	config := jetstream.ConsumerConfig{
		Durable:       source.Durable,
		FilterSubject: source.FilterSubject,
		AckPolicy:     jetstream.AckExplicitPolicy,
		AckWait:       10 * time.Second,
		MaxAckPending: 1, // keeps the order across brokers
	}
	if source.FilterSubject != "" {
		config.Metadata = map[string]string{createdFilter: source.FilterSubject}
	}
	return config
}

// checkDurable refuses a durable that contradicts the file or delivers no messages.
//
// A changed filter is not applied: during a rolling restart, brokers would switch it back and forth, and the durable
// would skip the messages of whichever filter was not in force.
func checkDurable(durable *jetstream.ConsumerInfo, source *connector.Source) error {
	actual := filters(durable.Config)
	changed := source.FilterSubject != "" && !slices.Equal(actual, []string{source.FilterSubject})
	removed := source.FilterSubject == "" && slices.Equal(actual, []string{durable.Config.Metadata[createdFilter]})

	switch {
	case changed || removed:
		return fmt.Errorf("filterSubject is %q, but the durable has the filter %q; "+
			"change its filter with `nats consumer edit`, or name a new durable",
			source.FilterSubject, strings.Join(actual, ", "))
	case durable.Config.HeadersOnly:
		return errors.New("the durable delivers headers without bodies; name a new durable")
	case durable.Paused:
		return errors.New("the durable is paused; resume it with `nats consumer resume`")
	default:
		return nil
	}
}

// checkAckPolicy returns an error if the server can consider a message done before it is stored.
func checkAckPolicy(config jetstream.ConsumerConfig) error {
	oneAtATime := config.AckPolicy == jetstream.AckAllPolicy && config.MaxAckPending == 1
	if config.AckPolicy == jetstream.AckExplicitPolicy || oneAtATime {
		return nil
	}
	return fmt.Errorf("the policy %s loses messages when a broker stops; use a durable with explicit acks",
		config.AckPolicy)
}

// checkSubjects returns an error if no new message of the stream can pass the durable's filters.
func checkSubjects(stream jetstream.StreamConfig, filters []string) error {
	if stream.Mirror != nil || len(stream.Sources) > 0 || stream.SubjectTransform != nil {
		return nil // it stores subjects other than its own
	}

	for _, filter := range filters {
		for _, subject := range stream.Subjects {
			if overlap(filter, subject) {
				return nil
			}
		}
	}
	return fmt.Errorf("the filter %q matches none of the stream's subjects (%s); correct filterSubject and the durable",
		strings.Join(filters, ", "), strings.Join(stream.Subjects, ", "))
}

func filters(config jetstream.ConsumerConfig) []string {
	if config.FilterSubject != "" {
		return []string{config.FilterSubject}
	}
	return config.FilterSubjects
}

// overlap reports whether some subject matches both patterns.
func overlap(a, b string) bool {
	left, right := strings.Split(a, "."), strings.Split(b, ".")
	for i := range min(len(left), len(right)) {
		if left[i] == ">" || right[i] == ">" {
			return true
		}
		if left[i] != right[i] && left[i] != "*" && right[i] != "*" {
			return false
		}
	}
	return len(left) == len(right)
}

// removeDeliveryLimit makes a durable's MaxDeliver unlimited, and keeps its other settings.
func removeDeliveryLimit(ctx context.Context, js jetstream.JetStream, source *connector.Source) error {
	durable, err := js.Consumer(ctx, source.Stream, source.Durable)
	if err != nil {
		return err
	}

	config := durable.CachedInfo().Config
	config.MaxDeliver = -1
	_, err = js.UpdateConsumer(ctx, source.Stream, config)
	return err
}
