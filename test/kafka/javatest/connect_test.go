package javatest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

func TestConnectResumesDebeziumAfterARestart(t *testing.T) {
	capture := startCapture(t, "disabled")
	first := capture.startWorker()
	capture.register(first)
	capture.requireChanges(first)
	capture.changeRows(1)
	capture.requireChanges(first)

	// The next worker finds the connector and its position in Connect's internal topics.
	first.Stop(t)
	capture.changeRows(2)
	capture.requireChanges(capture.startWorker())
}

func TestConnectMovesAnExactlyOnceTaskFromAKilledWorker(t *testing.T) {
	capture := startCapture(t, "enabled")
	first := capture.startWorker()
	capture.register(first)
	capture.requireChanges(first)

	second := capture.startWorker()
	capture.changeRows(1)
	capture.requireChanges(first)
	require.Positive(t, capture.waggle.transactions("CompleteCommit"))
	require.Equal(t, first.address, second.taskOwner(t))

	first.Kill()
	capture.changeRows(2)
	crashBroker(t, capture.cluster, 0)
	capture.requireChanges(second)
}

// changeCapture is a PostgreSQL table whose changes Debezium writes to waggle.
type changeCapture struct {
	t       *testing.T
	cluster *javatest.Cluster
	waggle  observer
	source  *pgx.Conn
	// exactlyOnce is the workers' exactly.once.source.support.
	exactlyOnce string
	// expected has the events of each key: Debezium's operation and the row's new state, or "tombstone".
	expected map[string][]string
}

// startCapture creates the table with one row, for the snapshot.
func startCapture(t *testing.T, exactlyOnce string) *changeCapture {
	cluster := javatest.StartCluster(t)
	server := pgtest.NewServer(t, map[string]string{"wal_level": "logical"})
	source := testkit.ConnectTo(t, server.SuperURL())
	testkit.RunSQL(t, source, "CREATE TABLE public.orders (id int PRIMARY KEY, state text)")
	testkit.RunSQL(t, source, "INSERT INTO public.orders VALUES (0, 'old')")

	return &changeCapture{
		t: t, cluster: cluster, waggle: observe(t, cluster), source: source, exactlyOnce: exactlyOnce,
		expected: map[string][]string{`{"id":0}`: {"r:old"}},
	}
}

func (c *changeCapture) startWorker() connectWorker {
	c.t.Helper()
	address := testkit.FreeAddress(c.t)
	properties := javatest.Properties(c.t,
		"bootstrap.servers="+c.cluster.Bootstrap(),
		"listeners=http://"+address,
		"group.id=connect",
		"config.storage.topic=connect-configs",
		"offset.storage.topic=connect-offsets",
		"status.storage.topic=connect-status",
		"key.converter=org.apache.kafka.connect.json.JsonConverter",
		"key.converter.schemas.enable=false",
		"value.converter=org.apache.kafka.connect.json.JsonConverter",
		"value.converter.schemas.enable=false",
		"exactly.once.source.support="+c.exactlyOnce,
		// These two only shorten the test.
		"plugin.discovery=service_load",
		"scheduled.rebalance.max.delay.ms=0",
	)

	program := javatest.Program{Module: "connect", Class: "org.apache.kafka.connect.cli.ConnectDistributed"}
	worker := connectWorker{Process: program.Start(c.t, properties), address: address}
	worker.Until(c.t, "it is healthy", func() bool {
		response, err := testkit.TryCall(c.t.Context(), http.MethodGet, "http://"+address+"/health", "")
		return err == nil && response.Status == http.StatusOK
	})
	return worker
}

func (c *changeCapture) register(worker connectWorker) {
	c.t.Helper()
	database := c.source.Config()
	settings, err := json.Marshal(map[string]string{
		"connector.class":    "io.debezium.connector.postgresql.PostgresConnector",
		"plugin.name":        "pgoutput",
		"database.hostname":  database.Host,
		"database.port":      strconv.Itoa(int(database.Port)),
		"database.user":      database.User,
		"database.password":  database.Password,
		"database.dbname":    database.Database,
		"table.include.list": "public.orders",
		"topic.prefix":       "shop",

		"topic.creation.default.partitions":         strconv.Itoa(frameworkPartitions),
		"topic.creation.default.replication.factor": "3",
	})
	require.NoError(c.t, err)

	url := "http://" + worker.address + "/connectors/orders/config"
	response := testkit.Call(c.t, http.MethodPut, url, string(settings), "Content-Type", "application/json")
	require.Equal(c.t, http.StatusCreated, response.Status, response.Body)
}

// changeRows inserts, updates and deletes rows whose IDs belong to the round.
func (c *changeCapture) changeRows(round int) {
	const rows = 25
	for id := round * rows; id < (round+1)*rows; id++ {
		testkit.RunSQL(c.t, c.source, "INSERT INTO public.orders VALUES ($1, 'new')", id)
		testkit.RunSQL(c.t, c.source, "UPDATE public.orders SET state = 'paid' WHERE id = $1", id)
		testkit.RunSQL(c.t, c.source, "DELETE FROM public.orders WHERE id = $1", id)
		c.expected[fmt.Sprintf(`{"id":%d}`, id)] = []string{"c:new", "u:paid", "d:", "tombstone"}
	}
}

// requireChanges requires that every change so far arrives once, and in order for each row.
func (c *changeCapture) requireChanges(worker connectWorker) {
	c.t.Helper()
	count := 0
	for _, events := range c.expected {
		count += len(events)
	}

	received := map[string][]string{}
	for _, record := range c.waggle.awaitRecords(worker.Process, "shop.public.orders", count) {
		key := string(record.Key)
		received[key] = append(received[key], describeChange(c.t, record.Value))
	}
	require.Equal(c.t, c.expected, received)
}

func describeChange(t *testing.T, value []byte) string {
	if value == nil {
		return "tombstone"
	}

	var change struct {
		Op    string
		After struct{ State string }
	}
	require.NoError(t, json.Unmarshal(value, &change))
	return change.Op + ":" + change.After.State
}

// connectWorker is a process of a distributed Kafka Connect cluster.
type connectWorker struct {
	*javatest.Process
	// address is that of its REST API, and also its ID.
	address string
}

// taskOwner returns the worker that runs the connector's task, according to the status topic.
func (w connectWorker) taskOwner(t *testing.T) string {
	t.Helper()
	var status struct {
		Worker string `json:"worker_id"`
	}
	response := testkit.Call(t, http.MethodGet, "http://"+w.address+"/connectors/orders/tasks/0/status", "")
	require.NoError(t, json.Unmarshal([]byte(response.Body), &status))
	return status.Worker
}
