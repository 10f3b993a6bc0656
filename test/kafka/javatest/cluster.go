package javatest

import (
	"testing"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Cluster is three waggle broker processes with Kafka listeners.
type Cluster struct {
	Endpoint
	// Brokers can be killed and restarted. They keep their addresses.
	Brokers testkit.Cluster
	// Database is the URL of their database.
	Database string
}

// StartCluster starts three brokers on a new, finalized database. Settings are environment variables.
func StartCluster(t testing.TB, settings ...string) *Cluster {
	t.Helper()
	Require(t)
	return StartClusterOn(t, pgtest.New(t, pgtest.Finalized()).URL, settings...)
}

// StartClusterOn is StartCluster on a given database. It returns when every broker knows the others.
func StartClusterOn(t testing.TB, database string, settings ...string) *Cluster {
	t.Helper()
	brokers := testkit.StartKafkaCluster(t, database, 3, settings...)
	cluster := &Cluster{Endpoint: Endpoint{Addresses: brokers.KafkaAddresses()}, Brokers: brokers, Database: database}
	kafkatest.AwaitLeaders(t, cluster.Addresses...)
	return cluster
}
