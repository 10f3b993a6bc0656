package javatest

import (
	"testing"

	"waggle/internal/testkit"
)

// Apache is a single Apache Kafka node on loopback, which is both broker and KRaft controller.
type Apache struct {
	Endpoint
	// Process is the node's JVM.
	Process *Process
}

// StartApache starts Apache Kafka and waits until it serves requests. Settings are lines of server.properties. By
// default, internal topics have one partition and a new group rebalances without delay.
func StartApache(t testing.TB, settings ...string) *Apache {
	t.Helper()
	return startApache(t, Program{}, settings)
}

// StartOptimizedApache is StartApache with the heap and collector of Kafka's start script, for benchmarks.
func StartOptimizedApache(t testing.TB, settings ...string) *Apache {
	t.Helper()
	options := []string{"-Xms1g", "-Xmx1g", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"}
	return startApache(t, Program{Optimized: true, Options: options}, settings)
}

func startApache(t testing.TB, server Program, settings []string) *Apache {
	t.Helper()
	address := testkit.FreeAddress(t)
	controller := testkit.FreeAddress(t)
	defaults := []string{
		"node.id=1",
		"process.roles=broker,controller",
		"listeners=PLAINTEXT://" + address + ",CONTROLLER://" + controller,
		"controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@" + controller,
		"log.dirs=" + t.TempDir(),
		"group.initial.rebalance.delay.ms=0",
		"offsets.topic.num.partitions=1",
		"offsets.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1",
		"transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1",
	}
	properties := Properties(t, append(defaults, settings...)...)

	storage := Program{Module: KafkaModule, Class: "kafka.tools.StorageTool"}
	storage.Run(t, "format", "--config", properties, "--cluster-id", "d2FnZ2xlLWphdmEtdGVzdA")

	server.Module = KafkaModule
	server.Class = "kafka.Kafka"
	apache := &Apache{Endpoint: Endpoint{Addresses: []string{address}}, Process: server.Start(t, properties)}
	apache.Process.Until(t, "it serves Metadata", func() bool { return apache.ready(t) })
	return apache
}
