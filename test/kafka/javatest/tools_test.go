package javatest_test

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/test/kafka/javatest"
)

// Apache Kafka runs the same commands, which shows that the expected output is Kafka's.
func TestCommandLineTools(t *testing.T) {
	javatest.Require(t)
	t.Run("waggle", func(t *testing.T) { runTools(t, javatest.StartCluster(t).Endpoint) })
	t.Run("apache", func(t *testing.T) { runTools(t, javatest.StartApache(t).Endpoint) })
}

func runTools(t *testing.T, endpoint javatest.Endpoint) {
	t.Run("cluster", func(t *testing.T) { commandLine{t, endpoint}.cluster() })
	t.Run("topics", func(t *testing.T) { commandLine{t, endpoint}.topics() })
	t.Run("configs", func(t *testing.T) { commandLine{t, endpoint}.configs() })
	t.Run("console", func(t *testing.T) { commandLine{t, endpoint}.console() })
	t.Run("offsets", func(t *testing.T) { commandLine{t, endpoint}.offsets() })
	t.Run("groups", func(t *testing.T) { commandLine{t, endpoint}.groups() })
	t.Run("transactions", func(t *testing.T) { commandLine{t, endpoint}.transactions() })
}

// commandLine runs the classes behind Kafka's shell scripts.
type commandLine struct {
	*testing.T
	endpoint javatest.Endpoint
}

// start takes a class in org.apache.kafka.tools and its arguments, and adds the brokers' addresses.
func (c commandLine) start(command string) *javatest.Process {
	c.Helper()
	words := strings.Fields(command)
	position := 1
	if words[0] == "ClusterTool" {
		position = 2 // after the subcommand
	}
	words = slices.Insert(words, position, "--bootstrap-server", c.endpoint.Bootstrap())

	tool := javatest.Program{Module: javatest.KafkaModule, Class: "org.apache.kafka.tools." + words[0]}
	return tool.Start(c, words[1:]...)
}

// run returns the words of a command's output, joined by single spaces.
func (c commandLine) run(command string) string {
	c.Helper()
	process := c.start(command)
	output := process.Finish(c)
	assert.NotContains(c, output+process.Log.String(), "Exception", "some tools exit with 0 after an error")
	return strings.Join(strings.Fields(output), " ")
}

// expect runs a command whose output must match a regular expression.
func (c commandLine) expect(command, pattern string) {
	c.Helper()
	assert.Regexp(c, pattern, c.run(command), command)
}

// refuse runs a command that must fail for the given reason.
func (c commandLine) refuse(command, reason string) {
	c.Helper()
	process := c.start(command)
	process.Await(c, reason)
	process.ExitCode(c, javatest.Timeout)
}

// history creates a topic with the values a to e, which are a minute apart. It returns the time of the first.
func (c commandLine) history(topic string) time.Time {
	c.endpoint.CreateTopic(c, topic, 1)
	first := time.Now().Add(-time.Hour).Truncate(time.Second)
	for i, value := range []byte("abcde") {
		timestamp := first.Add(time.Duration(i) * time.Minute)
		c.endpoint.Produce(c, &kgo.Record{Topic: topic, Value: []byte{value}, Timestamp: timestamp})
	}
	return first
}

func (c commandLine) cluster() {
	c.expect("ClusterTool cluster-id", `^Cluster ID: \S+$`)
	c.expect("BrokerApiVersionsCommand", c.endpoint.Addresses[0]+` \(id: \d+ .* Produce\(0\): 0 to`)
}

func (c commandLine) topics() {
	const orders = "TopicCommand --topic orders "
	c.expect(orders+"--create --partitions 2 --config retention.ms=3600000", "Created topic orders")
	c.refuse(orders+"--create", "TopicExistsException")
	c.run(orders + "--alter --partitions 3")
	c.expect(orders+"--describe",
		`PartitionCount: 3 ReplicationFactor: 1 Configs: \S*retention.ms=3600000.* Partition: 2 Leader: \d+`)
	c.expect("TopicCommand --describe --under-replicated-partitions", "^$")
	c.expect("TopicCommand --list", "orders")

	c.run(orders + "--delete")
	assert.NotContains(c, c.run("TopicCommand --list"), "orders")
}

func (c commandLine) configs() {
	const topic = "ConfigCommand --entity-type topics --entity-name tuned "
	c.endpoint.CreateTopic(c, "tuned", 1)
	c.run(topic + "--alter --add-config cleanup.policy=compact,compression.type=zstd,retention.ms=60000")
	c.run(topic + "--alter --delete-config retention.ms")
	c.refuse(topic+"--alter --add-config no.such.setting=1", "InvalidConfigurationException")

	c.expect(topic+"--describe", `are: cleanup.policy=compact [^}]*} compression.type=zstd [^}]*}$`)
	c.expect(topic+"--describe --all", "message.timestamp.type=CreateTime")
	c.expect("ConfigCommand --entity-type brokers --describe --all", "auto.create.topics.enable=true")
}

func (c commandLine) console() {
	producer := c.start("ConsoleProducer --topic chat --reader-property parse.key=true " +
		"--reader-property parse.headers=true --reader-property null.marker=NONE")
	_, err := io.WriteString(producer.Stdin, "lang:en\tacme\thello\nlang:it\tacme\tNONE\n")
	require.NoError(c, err)
	producer.Finish(c)

	c.expect("consumer.ConsoleConsumer --topic chat --from-beginning --max-messages 2 "+
		"--formatter-property print.key=true --formatter-property print.headers=true",
		"lang:en acme hello lang:it acme null$")
}

func (c commandLine) offsets() {
	c.history("trimmed")
	plan := filepath.Join(c.TempDir(), "offsets.json")
	content := `{"version":1,"partitions":[{"topic":"trimmed","partition":0,"offset":2}]}`
	require.NoError(c, os.WriteFile(plan, []byte(content), 0o600))
	c.expect("DeleteRecordsCommand --offset-json-file "+plan, "trimmed-0 low_watermark: 2")

	c.expect("GetOffsetShell --topic trimmed --time earliest", "^trimmed:0:2$")
	c.expect("GetOffsetShell --topic trimmed --time latest", "^trimmed:0:5$")
	c.expect("GetOffsetShell --topic trimmed --time max-timestamp", "^trimmed:0:4$")
}

func (c commandLine) groups() {
	const (
		groups  = "consumer.group.ConsumerGroupCommand "
		readers = groups + "--group readers "
		reset   = readers + "--topic events --reset-offsets --execute "
		consume = "consumer.ConsoleConsumer --topic events --group readers --from-beginning "
	)
	first := c.history("events")
	member := c.start(consume)
	member.Await(c, "d\ne\n")
	c.expect(groups+"--list --state stable", "readers Stable")
	c.expect("GroupsCommand --list", "readers Classic consumer")
	c.expect(readers+"--describe --members --verbose", `readers console-consumer-\S+ /127.0.0.1 .* events:0`)
	c.refuse(reset+"--to-earliest", "is inactive")
	c.refuse(readers+"--delete", "GroupNotEmptyException")
	member.Stop(c)
	c.expect(readers+"--describe", "readers events 0 5 5 0")

	c.expect(reset+"--to-earliest", "readers events 0 0$")
	c.expect(reset+"--to-latest", "readers events 0 5$")
	between := first.Add(90 * time.Second).UTC().Format("2006-01-02T15:04:05.000Z")
	c.expect(reset+"--to-datetime "+between, "readers events 0 2$")
	c.expect(reset+"--shift-by 1", "readers events 0 3$")
	c.expect(consume+"--max-messages 1", `\bd$`)
	c.expect(readers+"--describe", "readers events 0 4 5 1")

	c.expect(readers+"--delete-offsets --topic events", "events 0 Successful")
	c.expect(readers+"--delete", "was successful")
	assert.NotContains(c, c.run(groups+"--list"), "readers")
}

func (c commandLine) transactions() {
	const describe = "TransactionsCommand describe --transactional-id teller"
	c.endpoint.CreateTopic(c, "payments", 1)
	producer := c.endpoint.Client(c,
		kgo.TransactionalID("teller"), kgo.TransactionTimeout(5*time.Minute), kgo.DefaultProduceTopic("payments"))
	begin := func(value string) {
		require.NoError(c, producer.BeginTransaction())
		require.NoError(c, producer.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr())
	}

	begin("committed")
	require.NoError(c, producer.EndTransaction(c.Context(), kgo.TryCommit))
	c.expect(describe, `teller \d+ \d+ CompleteCommit 300000`)

	begin("terminated")
	c.expect("TransactionsCommand list", `TransactionState teller \d+ \d+ Ongoing$`)
	c.expect(describe, `teller \d+ \d+ Ongoing 300000 \d+ \d+ payments-0$`)
	c.expect("TransactionsCommand describe-producers --topic payments --partition 0", `StartOffset( -?\d+){6}$`)
	c.expect("TransactionsCommand find-hanging --topic payments --max-transaction-timeout 0", `Duration\(min\)$`)

	c.run("TransactionsCommand forceTerminateTransaction --transactionalId teller")
	require.Error(c, producer.EndTransaction(c.Context(), kgo.TryCommit))
	c.endpoint.Produce(c, &kgo.Record{Topic: "payments", Value: []byte("later")})
	c.expect("consumer.ConsoleConsumer --topic payments --partition 0 --offset earliest --max-messages 2 "+
		"--isolation-level read_committed", "committed later$")
}
