package main

import (
	"context"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
)

// fakeKafka is franz-go's test server. It shows what the protocol and an fsync cost, not what Apache Kafka costs.
type fakeKafka struct{ folder string }

func (k *fakeKafka) name() string { return "kfake-sync" }

func (k *fakeKafka) settings() string {
	return "franz-go's test server in this process, not Apache Kafka: one node, an fsync for each batch, " +
		"and no retention; " + kafkaSettings
}

func (k *fakeKafka) start(_ context.Context, folder string) error {
	k.folder = folder
	return nil
}

func (k *fakeKafka) stop()              {}
func (k *fakeKafka) pids() []int        { return nil }
func (k *fakeKafka) consumers(work) int { return 1 }

// topic starts a server of its own, so that its data can be deleted with it.
func (k *fakeKafka) topic(ctx context.Context, task work) (topic, error) {
	const name = "peers"
	data, err := os.MkdirTemp(k.folder, "kfake")
	if err != nil {
		return nil, err
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.DataDir(data), kfake.SyncWrites(),
		kfake.SeedTopics(kafkaPartitions, name))
	if err != nil {
		return nil, err
	}

	clients, err := openKafkaTopic(ctx, cluster.ListenAddrs()[0], name, task)
	if err != nil {
		cluster.Close()
		return nil, err
	}
	return &fakeKafkaTopic{topic: clients, cluster: cluster, data: data}, nil
}

type fakeKafkaTopic struct {
	topic
	cluster *kfake.Cluster
	data    string
}

func (t *fakeKafkaTopic) close() {
	t.topic.close()
	t.cluster.Close()
	_ = os.RemoveAll(t.data) // the run's folder is removed in any case
}
