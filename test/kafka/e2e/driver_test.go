package e2e_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// driver runs one client. deploy/test/kafka/README.md describes its commands.
type driver struct {
	name string
	// command is the program and its first arguments.
	command []string
	codecs  []string
	// noTransactions is set for a client without a transactional producer.
	noTransactions bool
}

func drivers(t *testing.T) []driver {
	folder := testkit.Path(t, "deploy/test/kafka")
	goClients := testkit.Path(t, "bin/kafka/goclients")
	goCommand(t, filepath.Join(folder, "goclients"), "build", "-buildvcs=false", "-o", goClients, ".")

	all := []string{"none", "gzip", "snappy", "lz4", "zstd"}
	return []driver{
		{name: "kcat", command: []string{filepath.Join(folder, "kcat.sh")}, codecs: all},
		{
			name:    "confluent-kafka",
			command: []string{testkit.DebianPython, filepath.Join(folder, "confluent.py")},
			codecs:  all,
		},
		{
			name:    "confluent-kafka-current",
			command: []string{currentPython(t), filepath.Join(folder, "confluent.py")},
			codecs:  all,
		},
		{
			name:    "confluent-kafka-2.6",
			command: []string{pythons(t)["2.6"], filepath.Join(folder, "confluent.py")},
			codecs:  all[:1],
		},
		{
			name:           "kafka-python",
			command:        []string{testkit.DebianPython, filepath.Join(folder, "kafka_python.py")},
			codecs:         all,
			noTransactions: true,
		},
		{name: "kafkajs", command: []string{"node", filepath.Join(folder, "kafkajs.js")}, codecs: all[:2]},
		{name: "sarama", command: []string{goClients, "sarama"}, codecs: all},
		{name: "sarama-1.38", command: []string{goClients, "sarama-1.38"}, codecs: all[:4]},
		{
			name:           "sarama-1.38-legacy",
			command:        []string{goClients, "sarama-1.38-legacy"},
			codecs:         all[:4],
			noTransactions: true,
		},
		{name: "kafka-go", command: []string{goClients, "kafka-go"}, codecs: all, noTransactions: true},
	}
}

// currentPython returns the interpreter that has the current confluent-kafka and librdkafka.
func currentPython(t *testing.T) string { return testkit.Path(t, "bin/kafka/python/bin/python3") }

// goCommand runs the go command in a folder and returns its output.
func goCommand(t *testing.T, folder string, arguments ...string) string {
	t.Helper()
	var complaints strings.Builder
	command := exec.CommandContext(t.Context(), "go", arguments...)
	command.Dir = folder
	command.Stderr = &complaints
	output, err := command.Output()
	require.NoError(t, err, complaints.String())
	return strings.TrimSpace(string(output))
}

// session is a driver that uses one topic, and the group of the same name.
type session struct {
	*testing.T
	driver  driver
	cluster *cluster
	topic   string
	// password selects SASL PLAIN.
	password string
	// longLived lets its commands run until the test ends.
	longLived bool
}

func (s *session) command(verb string, settings ...string) *exec.Cmd {
	ctx := s.Context()
	if !s.longLived {
		ctx = bounded(s.T)
	}

	arguments := append(slices.Clone(s.driver.command[1:]), verb)
	command := exec.CommandContext(ctx, s.driver.command[0], arguments...)
	command.Env = slices.Concat(testkit.ClientEnvironment(s.T, "bin/kafka"), settings, []string{
		"BROKERS=" + strings.Join(s.cluster.brokers.KafkaAddresses(), ","),
		"TOPIC=" + s.topic,
		"GROUP=" + s.topic,
		"PASSWORD=" + s.password,
	})
	return command
}

// produce sends lines of key and value.
func (s *session) produce(codec string, lines []string) {
	s.Helper()
	s.feed(lines, "produce", "CODEC="+codec)
}

// feed runs a command to its end, with the lines as its standard input.
func (s *session) feed(lines []string, verb string, settings ...string) {
	s.Helper()
	command := s.command(verb, settings...)
	command.Stdin = strings.NewReader(strings.Join(lines, "\n") + "\n")
	output, err := command.CombinedOutput()
	require.NoError(s, err, "%s %v: %s", verb, settings, output)
}

// consumer is a running member of the session's group.
type consumer struct {
	t       *testing.T
	command *exec.Cmd
	output  *testkit.Log
	done    chan struct{}
	// taken is the number of lines that next has returned.
	taken int
}

func (s *session) consume() *consumer {
	s.Helper()
	c := &consumer{t: s.T, command: s.command("consume"), output: testkit.NewLog(), done: make(chan struct{})}
	complaints := testkit.NewLog()
	c.command.Stdout = c.output
	c.command.Stderr = complaints
	require.NoError(s, c.command.Start())

	go func() {
		_ = c.command.Wait() // stop checks the exit code
		close(c.done)
	}()
	s.Cleanup(func() {
		<-c.done
		if s.Failed() {
			s.Logf("the consumer's output ends with:\n%s\nand its log with:\n%s", c.output.Tail(5), complaints.Tail(30))
		}
	})
	return c
}

// unread returns the complete lines that next has not returned yet.
func (c *consumer) unread() []string {
	lines := strings.Split(c.output.String(), "\n")
	return lines[c.taken : len(lines)-1]
}

// next waits for count more records.
func (c *consumer) next(count int) []string {
	c.t.Helper()
	eventually(c.t, "the consumer prints its records", func() bool {
		select {
		case <-c.done:
			require.FailNow(c.t, "the consumer has ended", c.command.ProcessState.String())
		default:
		}
		return len(c.unread()) >= count
	})

	lines := c.unread()[:count]
	c.taken += count
	return lines
}

// stop requires that the consumer exits cleanly, and has received nothing more.
func (c *consumer) stop() {
	c.t.Helper()
	require.NoError(c.t, c.command.Process.Signal(syscall.SIGTERM))
	<-c.done
	require.Zero(c.t, c.command.ProcessState.ExitCode())
	require.Empty(c.t, c.unread())
}
