package doctor

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/cluster"
	"waggle/pg/pgtest"
)

func TestPartitionsThatKafkaCannotSee(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	b := plane.Env.Broker
	push := func(queue string, partitions ...string) {
		for _, partition := range partitions {
			item := broker.PushItem{Queue: queue, Partition: partition, Payload: []byte("1")}
			results := b.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})
			require.Equal(t, broker.Queued, results[0].Status)
		}
	}
	push("visible", "0", "15")
	push("plain", "Default")
	push("mixed", "0", "16", "01", "Default")
	push("purged", "Default")
	_, err := b.PurgeQueue(t.Context(), broker.DefaultTenant, "purged")
	require.NoError(t, err)
	for _, queue := range []string{"visible", "mixed", "purged"} {
		_, err := b.UseTopic(t.Context(), broker.DefaultTenant, queue, 0)
		require.NoError(t, err)
	}

	report := examine(t, Config{LookAtDatabase: true, DirectURL: plane.URL})
	require.Equal(t,
		`Kafka clients see only partitions 0 to 15 of queue mixed, `+
			`which has messages in 3 other partitions, such as "01"`,
		requireFinding(t, report, "kafka-hidden-partitions").Text)
	require.NotRegexp(t, "queue (visible|plain|purged)", fmt.Sprint(report.Findings))
}

func TestALoopbackAddressAmongSeveralHosts(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	execute(t, db.URL, `insert into waggle.broker
		(start_id, name, version, http, mesh, system_needs, system_knows, record_knows, frame_min, frame_max, kafka)
		select gen_random_uuid(), name, 'test', 'http://' || name || '.invalid:6632', '', 1, 18, 4, 1, 1, kafka
		from (values ('a', 'localhost:9092'), ('b', 'b.invalid:9092')) v (name, kafka)`)

	report := examine(t, Config{LookAtDatabase: true, DirectURL: db.URL})
	require.Contains(t, requireFinding(t, report, "kafka-loopback-address").Text,
		"broker a sends Kafka clients to localhost:9092")
}

func TestWhichLoopbackAddressesAreReported(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		hosts, kafka [2]string
		want         int
	}{
		"one machine":          {[2]string{"127.0.0.1", "127.0.0.1"}, [2]string{"127.0.0.1:1", "127.0.0.1:1"}, 0},
		"published ports":      {[2]string{"a", "b"}, [2]string{"localhost:1", "localhost:2"}, 0},
		"one listener":         {[2]string{"a", "b"}, [2]string{"localhost:1", ""}, 0},
		"proper names":         {[2]string{"a", "b"}, [2]string{"a:1", "b:1"}, 0},
		"the same on each one": {[2]string{"a", "b"}, [2]string{"[::1]:1", "[::1]:1"}, 2},
	} {
		registry := make([]cluster.Broker, 2)
		for i := range registry {
			registry[i].HTTP, registry[i].Kafka = "http://"+test.hosts[i]+":6632", test.kafka[i]
		}
		require.Len(t, kafkaAddresses(&Facts{Database: &DatabaseFacts{Registry: registry}}), test.want, name)
	}
}
