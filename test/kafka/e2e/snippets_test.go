package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
)

// The addresses of `waggle dev --kafka`, which each snippet must name so that the test can replace them.
const (
	documentedKafka = "127.0.0.1:9092"
	documentedHTTP  = "http://127.0.0.1:6632"
)

var snippetBlock = regexp.MustCompile("(?ms)^```(sh|python|js|go)\n(.*?)^```$")

// goSnippet is the program around a Go snippet. It takes the client's import path and the snippet.
const goSnippet = `package main

import (
	"context"
	"fmt"
	"log"

	%q
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
%s}
`

func TestTheDocumentedSnippetsRun(t *testing.T) {
	requireRealClients(t)
	page, err := os.ReadFile(testkit.Path(t, "docs/clients/kafka.md"))
	require.NoError(t, err)
	c := startCluster(t, 3)

	snippets := 0
	for _, block := range snippetBlock.FindAllStringSubmatch(string(page), -1) {
		language, code := block[1], block[2]
		if strings.HasPrefix(code, "make ") {
			continue
		}

		snippets++
		name := fmt.Sprintf("%s-%d", language, snippets)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, code, documentedKafka)
			code := strings.NewReplacer(documentedKafka, c.brokers[0].KafkaAddress(), documentedHTTP, c.brokers[1].URL,
				"greetings", "greetings-"+name, "readers", "readers-"+name).Replace(code)
			if strings.Contains(code, " -Q ") {
				runSearchSnippet(t, c, "greetings-"+name, code)
				return
			}
			runSnippet(t, language, code)
		})
	}
	require.Equal(t, 8, snippets)

	t.Run("transaction", func(t *testing.T) { runTransactionSnippet(t, c) })
}

// runSearchSnippet requires that the search by time finds the first record of 2026.
func runSearchSnippet(t *testing.T, c *cluster, topic, code string) {
	c.createTopic(t, topic, 1)
	for _, year := range []int{2025, 2026} {
		c.produce(t, &kgo.Record{Topic: topic, Timestamp: time.Date(year, time.January, 1, 0, 0, 0, 0, time.UTC)})
	}

	command := exec.CommandContext(bounded(t), "sh", "-ec", code)
	command.Env = testkit.ClientEnvironment(t, "bin/kafka")
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), topic+" [0] offset 1\n")
}

// runTransactionSnippet runs the example of docs/clients/kafka-transactions.md twice. Each run must copy the next
// record.
func runTransactionSnippet(t *testing.T, c *cluster) {
	page, err := os.ReadFile(testkit.Path(t, "docs/clients/kafka-transactions.md"))
	require.NoError(t, err)
	code := snippetBlock.FindStringSubmatch(string(page))[2]
	require.Contains(t, code, documentedKafka)
	code = strings.ReplaceAll(code, documentedKafka, c.brokers[0].KafkaAddress())

	c.createTopic(t, "greetings", 16)
	for _, value := range []string{"hello", "again"} {
		c.produce(t, &kgo.Record{Topic: "greetings", Key: []byte("acme"), Value: []byte(value)})
	}
	for range 2 {
		command := exec.CommandContext(bounded(t), testkit.DebianPython, "-c", code)
		command.Env = testkit.ClientEnvironment(t, "bin/kafka")
		output, err := command.CombinedOutput()
		require.NoError(t, err, "%s", output)
	}

	var shouts []string
	for _, record := range c.read(t, "shouts", 2) {
		shouts = append(shouts, string(record.Value))
	}
	require.ElementsMatch(t, []string{"HELLO", "AGAIN"}, shouts)
}

// runSnippet waits until the snippet has printed the record that it produced.
func runSnippet(t *testing.T, language, code string) {
	var command []string
	expected := "hello"
	switch language {
	case "sh":
		command = []string{"sh", "-ec", code}
		expected = `"data":"hello"`
	case "python":
		command = []string{testkit.DebianPython, "-u", "-c", code}
	case "js":
		command = []string{"node", "--input-type=module", "-e", code}
	case "go":
		command = []string{buildSnippet(t, code)}
	}

	output := testkit.NewLog()
	process := exec.CommandContext(t.Context(), command[0], command[1:]...)
	process.Dir = testkit.Path(t, "bin/kafka")
	process.Env = testkit.ClientEnvironment(t, "bin/kafka")
	process.Stdout = output
	process.Stderr = t.Output()
	require.NoError(t, process.Start())
	t.Cleanup(func() { _ = process.Wait() }) // some snippets consume until they are killed

	output.Await(t, expected)
}

// buildSnippet returns the path of a program, built in the module that has its client.
func buildSnippet(t *testing.T, code string) string {
	module, client := "deploy/test/kafka/goclients", "github.com/segmentio/kafka-go"
	switch {
	case strings.Contains(code, "kgo."):
		module, client = ".", "github.com/twmb/franz-go/pkg/kgo"
	case strings.Contains(code, "sarama."):
		client = "github.com/IBM/sarama"
	}

	program := filepath.Join(t.TempDir(), "snippet")
	require.NoError(t, os.WriteFile(program+".go", fmt.Appendf(nil, goSnippet, client, code), 0o600))
	goCommand(t, testkit.Path(t, module), "build", "-buildvcs=false", "-o", program, program+".go")
	return program
}
