package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/oauth2"

	"waggle/feature/connector"
)

const (
	// failureTTL exceeds the time between two attempts to reach a broker that the client still needs.
	failureTTL = 30 * time.Second
	// closeTimeout bounds the attempt to leave the group.
	closeTimeout = 2 * time.Second
)

// client is a Kafka client that can tell why it makes no progress.
type client struct {
	*kgo.Client
	config   connector.Connection
	usesSASL bool
	abort    context.CancelFunc
	// offered is the token of the latest login with OAUTHBEARER.
	offered atomic.Pointer[oauth2.Token]

	mu sync.Mutex // guards failures
	// failures holds the brokers whose last connection attempt failed, by node ID.
	failures map[int32]connectFailure
}

type connectFailure struct {
	err error
	at  time.Time
}

// newClient does not wait for a connection.
func newClient(config connector.Connection, options ...kgo.Opt) (*client, error) {
	ctx, abort := context.WithCancel(context.Background())
	c := &client{
		config:   config,
		usesSASL: strings.HasPrefix(config.SecurityProtocol, "SASL"),
		abort:    abort,
		failures: map[int32]connectFailure{},
	}

	seeds := strings.Fields(strings.ReplaceAll(config.BootstrapServers, ",", " "))
	options = append(options, kgo.SeedBrokers(seeds...), kgo.ClientID("waggle"), kgo.WithContext(ctx), kgo.WithHooks(c))
	if strings.HasSuffix(config.SecurityProtocol, "SSL") {
		options = append(options, kgo.DialTLSConfig(config.TLS.Config()))
	}
	if c.usesSASL {
		options = append(options, kgo.SASL(c.mechanism()))
	}

	var err error
	c.Client, err = kgo.NewClient(options...)
	if err != nil {
		abort()
		return nil, err
	}
	return c, nil
}

// Close leaves the group, if its coordinator responds in time, and closes the connections.
func (c *client) Close() {
	timer := time.AfterFunc(closeTimeout, c.abort)
	defer timer.Stop()

	c.CloseAllowingRebalance()
	c.abort()
}

// OnBrokerConnect implements kgo.HookBrokerConnect. Its error covers the TLS and SASL handshakes too.
func (c *client) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if errors.Is(err, context.Canceled) {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if err == nil {
		delete(c.failures, broker.NodeID)
		return
	}

	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	err = fmt.Errorf("cannot connect to Kafka at %s: %w", address, err)
	err = c.config.TLS.Explain(c.handleLoginFailure(err))
	c.failures[broker.NodeID] = connectFailure{err: err, at: time.Now()}
}

// brokerFailure returns the error of a broker that could not be reached recently, or nil.
func (c *client) brokerFailure(nodeID int32) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	failure := c.failures[nodeID]
	if time.Since(failure.at) > failureTTL {
		return nil
	}
	return failure.err
}

// explain adds the most recent connection failure to the error of a request, which is often just a timeout.
func (c *client) explain(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	var latest connectFailure
	for _, failure := range c.failures {
		if failure.at.After(latest.at) {
			latest = failure
		}
	}

	switch {
	case time.Since(latest.at) > failureTTL:
		return err
	case errors.Is(latest.err, err):
		return latest.err
	default:
		return fmt.Errorf("%w (%w)", latest.err, err)
	}
}

// checkTopics returns one problem for each topic that is unavailable in whole or in part. It creates no topic.
func (c *client) checkTopics(ctx context.Context, topics ...string) (problems []error, err error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}

	response, err := request.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, c.explain(fmt.Errorf("read Kafka's metadata: %w", err))
	}

	for _, topic := range response.Topics {
		if err := c.checkTopic(topic); err != nil && topic.Topic != nil {
			problems = append(problems, topicError(*topic.Topic, err))
		}
	}
	return problems, nil
}

func (c *client) checkTopic(topic kmsg.MetadataResponseTopic) error {
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return err
	}

	for _, partition := range topic.Partitions {
		if partition.Leader < 0 {
			return fmt.Errorf("partition %d has no leader", partition.Partition)
		}
		if err := c.brokerFailure(partition.Leader); err != nil {
			return fmt.Errorf("partition %d: %w", partition.Partition, err)
		}
	}
	return nil
}

func topicError(topic string, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("the Kafka topic %q does not exist; create it or correct its name: %w", topic, err)
	}
	return fmt.Errorf("the Kafka topic %q: %w", topic, err)
}
