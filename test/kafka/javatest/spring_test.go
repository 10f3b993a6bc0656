package javatest_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/test/kafka/javatest"
)

func startSpring(t *testing.T, cluster *javatest.Cluster, class string, properties ...string) *javatest.Process {
	t.Helper()
	defaults := []string{
		"--spring.kafka.bootstrap-servers=" + cluster.Bootstrap(),
		"--spring.kafka.consumer.auto-offset-reset=earliest",
		"--spring.kafka.admin.fail-fast=true",
		"--logging.level.root=warn",
	}
	return javatest.Program{Module: "spring", Class: class}.Start(t, append(defaults, properties...)...)
}

func TestSpringRetriesThroughRetryTopics(t *testing.T) {
	cluster := javatest.StartCluster(t)
	waggle := observe(t, cluster)
	cluster.CreateTopic(t, "orders", frameworkPartitions)
	cluster.CreateTopic(t, "attempts", frameworkPartitions)

	// An order's value is the topic in which the listener accepts it.
	cluster.Produce(t,
		&kgo.Record{Topic: "orders", Key: []byte("good"), Value: []byte("orders")},
		&kgo.Record{Topic: "orders", Key: []byte("flaky"), Value: []byte("orders-retry-1000")},
		&kgo.Record{Topic: "orders", Key: []byte("poison"), Value: []byte("none")},
	)
	application := startSpring(t, cluster, "waggle.RetryTopics")

	require.Equal(t, map[string][]string{
		"good":   {"orders"},
		"flaky":  {"orders", "orders-retry-500", "orders-retry-1000"},
		"poison": {"orders", "orders-retry-500", "orders-retry-1000", "orders-dlt"},
	}, recordValuesByKey(waggle.awaitRecords(application, "attempts", 8)))
	waggle.awaitCommitted(application, "shop", 3)

	dead := waggle.awaitRecords(application, "orders-dlt", 1)
	require.Len(t, dead, 1)
	require.Contains(t, dead[0].Headers, kgo.RecordHeader{Key: "kafka_original-topic", Value: []byte("orders")})
}

func TestSpringRollsBackTheRecordsOfAFailedListener(t *testing.T) {
	const transfers = 200
	cluster := javatest.StartCluster(t)
	waggle := observe(t, cluster)
	for _, topic := range []string{"transfers", "debits", "credits"} {
		cluster.CreateTopic(t, topic, frameworkPartitions)
	}
	sent := numberedRecords("transfers", 0, transfers)
	cluster.Produce(t, sent...)

	application := startSpring(t, cluster, "waggle.Transfers",
		"--spring.kafka.producer.transaction-id-prefix=bank-", "--spring.kafka.consumer.isolation-level=read_committed")
	waggle.awaitRecords(application, "credits", transfers/10)
	crashBroker(t, cluster, 0)
	waggle.awaitCommitted(application, "bank", transfers)

	application.Await(t, "planned failure of 190")
	for _, topic := range []string{"debits", "credits"} {
		require.Equal(t, recordValuesByKey(sent), recordValuesByKey(waggle.awaitRecords(application, topic, transfers)))
	}
}
