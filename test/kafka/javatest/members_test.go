package javatest_test

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
	"waggle/test/kafka/javatest"
)

// memberConfig describes a member of a group. Its timeouts, retries and commits are its client's defaults.
type memberConfig struct {
	// name identifies the member in the journal.
	name string
	// instance makes it a static member.
	instance string
	// isClassic selects the classic protocol.
	isClassic bool
	// usesPattern makes it subscribe with a regular expression.
	usesPattern bool
	// assignsItself makes a Java or librdkafka consumer read all partitions and commit, without joining.
	assignsItself bool
	// copies makes a Java member copy its records in transactions.
	copies bool
}

// groupClient starts a member, and returns a function that makes it leave.
type groupClient func(*groupRun, memberConfig) (stop func())

// withEachClient runs a test with all clients side by side, because it mostly waits for heartbeats.
func withEachClient(t *testing.T, test func(*testing.T, groupClient)) {
	javatest.Require(t)
	output, err := exec.Command(testkit.Path(t, "deploy/dev/ensure-librdkafka.sh")).CombinedOutput()
	require.NoError(t, err, "%s", output)
	t.Parallel()

	clients := map[string]groupClient{"java": javaMember, "librdkafka": librdkafkaMember, "franz-go": franzMember}
	var running sync.WaitGroup
	for name, client := range clients {
		running.Go(func() { t.Run(name, func(t *testing.T) { test(t, client) }) })
	}
	running.Wait()
}

func (c memberConfig) subscription() string {
	if c.usesPattern {
		return "^ev.*ts"
	}
	if c.assignsItself {
		return "=" + groupTopic
	}
	return groupTopic
}

// arguments are for GroupMember.java and confluent_member.py.
func (c memberConfig) arguments(r *groupRun) []string {
	protocol := "consumer"
	if c.isClassic {
		protocol = "classic"
	}
	arguments := []string{
		r.journal.Name(), c.name, c.subscription(), "bootstrap.servers=" + r.cluster.Bootstrap(),
		"group.id=" + groupName, "group.protocol=" + protocol, "auto.offset.reset=earliest",
	}
	if c.instance != "" {
		arguments = append(arguments, "group.instance.id="+c.instance)
	}
	if c.copies {
		arguments = append(arguments, "transactional.id="+c.name, "enable.auto.commit=false")
	}
	return arguments
}

func javaMember(r *groupRun, config memberConfig) func() {
	process := javatest.Program{Module: javatest.KafkaModule, Class: "GroupMember"}.Start(r, config.arguments(r)...)
	return func() { stopMember(r.T, process.Process) }
}

func librdkafkaMember(r *groupRun, config memberConfig) func() {
	process := startLibrdkafka(r, config)
	return func() { stopMember(r.T, process) }
}

func startLibrdkafka(r *groupRun, config memberConfig) *testkit.Process {
	arguments := append([]string{testkit.Path(r, "deploy/test/kafka/confluent_member.py")}, config.arguments(r)...)
	process := testkit.StartProgram(r, testkit.Path(r, "bin/kafka/python/bin/python3"), nil, nil, arguments...)
	r.Cleanup(func() {
		if r.Failed() {
			r.Logf("%s logged:\n%s", config.name, process.Log.Tail(20))
		}
	})
	return process
}

func stopMember(t *testing.T, process *testkit.Process) {
	_, err := io.WriteString(process.Stdin, "\n")
	require.NoError(t, err)
	require.Zero(t, process.ExitCode(t, javatest.Timeout))
}

func franzMember(r *groupRun, config memberConfig) func() {
	if config.assignsItself {
		r.Skip("franz-go commits only as a member")
	}
	note := func(event ...any) { _, _ = io.WriteString(r.journal, config.name+" "+fmt.Sprintln(event...)) }
	client := r.cluster.Client(r, franzOptions(config, note)...)

	ctx, cancel := context.WithCancel(r.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			if err := fetches.Err(); err != nil && ctx.Err() == nil {
				note("error", err)
			}
			for _, record := range fetches.Records() {
				note("received", record.Partition, record.Offset, string(record.Value))
				client.MarkCommitRecords(record)
			}
			client.AllowRebalance()
		}
	})
	r.Cleanup(polling.Wait)

	return func() {
		cancel()
		polling.Wait()
		client.Close()
	}
}

func franzOptions(config memberConfig, note func(...any)) []kgo.Opt {
	listener := func(event string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			if event == "revoked" {
				_ = client.CommitMarkedOffsets(ctx) // a failure shows as repeated records
			}
			for _, partition := range partitions[groupTopic] {
				note(event, partition)
			}
		}
	}

	options := []kgo.Opt{
		kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(config.subscription()),
		kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(listener("assigned")),
		kgo.OnPartitionsRevoked(listener("revoked")),
		kgo.OnPartitionsLost(listener("lost")),
	}
	if !config.isClassic {
		options = append(options, kgo.ServerSideBalancer())
	}
	if config.usesPattern {
		options = append(options, kgo.ConsumeRegex())
	}
	if config.instance != "" {
		options = append(options, kgo.InstanceID(config.instance))
	}
	return options
}
