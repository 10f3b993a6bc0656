package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
	"waggle/node"
	"waggle/pg/pgtest"
)

// jobQueue runs commands for a queue and a group of the same name. QUEUE in a command stands for that name.
type jobQueue struct {
	*testing.T
	client    *client.Client
	url, name string
}

func serveEngine(t *testing.T, options ...pgtest.Option) jobQueue {
	e, err := engine.Open(t.Context(), engine.Config{
		DatabaseURL: pgtest.New(t, options...).URL,
		Logger:      slog.New(slog.DiscardHandler),
		Configure:   func(c *node.Config) { c.NeverLead = true },
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close(context.WithoutCancel(t.Context()))) })

	server := httptest.NewServer(e.Handler())
	t.Cleanup(server.Close)
	return jobQueue{T: t, client: e.Client(), url: server.URL, name: "jobs"}
}

func (q jobQueue) run(code int, stdin, command string) outcome {
	q.Helper()
	args := strings.Fields(strings.ReplaceAll(command, "QUEUE", q.name))
	got := run(q.T, stdin, append(args, "--url", q.url)...)
	requireCode(q.T, code, got)
	return got
}

func (q jobQueue) configure(code int, flags string) outcome {
	q.Helper()
	return q.run(code, "", "group configure QUEUE --queue QUEUE "+flags)
}

func (q jobQueue) pop(flags string) string {
	q.Helper()
	return q.run(ExitDone, "", "pop QUEUE --group QUEUE "+flags).stdout
}

// push sends one message per key to one partition. The payloads count from 0, and the transaction IDs are equal.
func (q jobQueue) push(keys ...string) {
	_, err := q.client.Configure(q.Context(), client.Configuration{
		Queue: q.name, Options: map[string]any{"dedupWindowSeconds": 0, "retryBackoffMs": 0},
	})
	require.NoError(q, err)

	for n, key := range keys {
		item := client.Item{Queue: q.name, Partition: "p", Key: key, TransactionID: "id", Payload: fmt.Append(nil, n)}
		_, err := q.client.Push(q.Context(), []client.Item{item})
		require.NoError(q, err)
	}
}

func (q jobQueue) requirePending(want int64) {
	q.Helper()
	state, err := q.client.Delivery(q.Context(), client.DeliveryQuery{Queue: q.name, Group: q.name})
	require.NoError(q, err)
	require.Equal(q, want, state.Pending)
}

func TestDeliveryCommands(t *testing.T) {
	t.Parallel()
	broker := serveEngine(t, pgtest.Finalized())
	for name, test := range map[string]func(jobQueue){
		"settings":  settingsAreMergedAndShown,
		"start":     aNewGroupSaysWhereItStarts,
		"change":    anUnsafeChangeOfModeIsRefused,
		"mismatch":  aMismatchNamesTheFlag,
		"all":       popAcknowledgesEveryMessage,
		"single":    ackSettlesOnlyItsMessages,
		"negative":  negativeAcksAreCountedPerMessage,
		"together":  aReturnedKeyIsCounted(3),
		"apart":     aReturnedKeyIsCounted(1),
		"arguments": ackTakesOffsetsAsArguments,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(jobQueue{T: t, client: broker.client, url: broker.url, name: name})
		})
	}
}

func settingsAreMergedAndShown(q jobQueue) {
	require.Contains(q, q.configure(ExitFailed, "").stderr, `group "settings" not found on queue "settings"`)
	require.Contains(q, q.configure(ExitUsage, "--delivery partition --max-in-flight 5").stderr, "maxInFlight")
	require.Contains(q, q.configure(ExitDone, "--max-in-flight 5").stderr, "choose one with --delivery")
	refused := q.run(ExitRefused, "", "pop QUEUE --group QUEUE")
	require.Contains(q, refused.stderr, "settings that need key or message delivery")

	q.configure(ExitDone, "--delivery key --max-in-flight 5 --rate 0.5")
	require.Empty(q, q.configure(ExitDone, "--paused").stderr)
	const row = `settings +key +5 +0.5/s +true\n`
	require.Regexp(q, row, q.configure(ExitDone, "").stdout)
	require.Regexp(q, row, q.run(ExitDone, "", "group show QUEUE").stdout)

	require.JSONEq(q, `{"delivery": "key", "maxInFlight": 5, "ratePerSecond": 0, "paused": false}`,
		q.configure(ExitDone, "--no-paused --rate 0 --output json").stdout)
	require.Regexp(q, `__QUEUE_MODE__ +settings +message +- +- +false\n`,
		q.run(ExitDone, "", "group configure --queue QUEUE --delivery message").stdout)
}

func aNewGroupSaysWhereItStarts(q jobQueue) {
	q.push("a")
	got := q.configure(ExitDone, "--delivery message")
	require.Contains(q, got.stderr, "created group start on queue start")
	require.NotContains(q, got.stderr, "end of the queue")
	require.Equal(q, "0\n", q.pop("--delivery message --data-only"))
	require.Contains(q, q.configure(ExitDone, "--from end").stderr, "--from applies only to new groups")

	q.run(ExitDone, "", "group configure late --queue QUEUE --delivery message")
	require.Empty(q, q.run(ExitDone, "", "group configure late --queue QUEUE --from end").stderr)
	require.Empty(q, q.run(ExitDone, "", "pop QUEUE --group late --delivery message").stdout)

	q.run(ExitDone, "", "group configure other --queue QUEUE --delivery message --from 1h")
	require.Equal(q, "0\n", q.run(ExitDone, "", "pop QUEUE --group other --delivery message --data-only").stdout)
}

func anUnsafeChangeOfModeIsRefused(q jobQueue) {
	q.push("a", "b")
	lines := strings.SplitAfter(q.pop("--delivery key --from beginning"), "\n")
	q.run(ExitDone, lines[1], "ack")

	require.Contains(q, q.configure(ExitRefused, "--delivery partition").stderr, "cannot change now")
	q.run(ExitDone, lines[0], "ack")
	q.configure(ExitDone, "--delivery partition")
}

func aMismatchNamesTheFlag(q jobQueue) {
	q.configure(ExitDone, "--delivery key")
	got := q.run(ExitRefused, "", "pop QUEUE --group QUEUE --follow --delivery partition")
	require.Contains(q, got.stderr, "has key delivery: use --delivery key, or change the mode with "+
		"`waggle group configure mismatch --queue mismatch --url "+q.url+" --delivery partition`")
}

func popAcknowledgesEveryMessage(q jobQueue) {
	q.push("a", "a", "a", "b", "")
	const flags = "--delivery key --from beginning --ack --data-only"
	require.Equal(q, "0\n1\n3\n4\n", q.pop(flags+" --per-key 2"))
	q.requirePending(1)
	require.Equal(q, "2\n", q.pop(flags+" --limit 9"))
	q.requirePending(0)
}

func ackSettlesOnlyItsMessages(q jobQueue) {
	q.push("a", "a", "a")
	lines := strings.SplitAfter(q.pop("--delivery message --from beginning"), "\n")
	require.Contains(q, lines[0], `"delivery":"message","offset":0,`)

	q.run(ExitDone, lines[2], "ack")
	q.run(ExitDone, lines[0], "ack --status retry")
	require.Equal(q, "acknowledged 1, refused 0, dead-lettered 0\n", q.run(ExitDone, lines[1], "ack").stdout)
	require.Equal(q, "0\n", q.pop("--delivery message --data-only"))
}

func negativeAcksAreCountedPerMessage(q jobQueue) {
	q.push("a", "b", "c")
	got := q.run(ExitDone, q.pop("--delivery key --from beginning"), "ack --status dlq")
	require.Equal(q, "acknowledged 3, refused 0, dead-lettered 3\n", got.stdout)
	q.requirePending(0)
}

func aReturnedKeyIsCounted(acksPerRequest int) func(jobQueue) {
	return func(q jobQueue) {
		q.push("a", "a", "b")
		var lines []*ackLine
		command := AckCmd{Status: "failed"}
		for text := range strings.Lines(q.pop("--delivery key --per-key 2 --from beginning")) {
			var line popLine
			require.NoError(q, json.Unmarshal([]byte(text), &line))
			lines = append(lines, command.lineOf(&line, nil))
		}

		var stderr strings.Builder
		sender := newAckSender(q.client, &stderr)
		for request := range slices.Chunk(lines, acksPerRequest) {
			require.NoError(q, sender.send(q.Context(), request))
		}
		require.Equal(q, ackReport{Acknowledged: 2, Again: 1}, sender.report)
		require.Empty(q, stderr.String())
	}
}

func ackTakesOffsetsAsArguments(q jobQueue) {
	q.push("a", "b", "c")
	var line popLine
	require.NoError(q, json.NewDecoder(strings.NewReader(q.pop("--delivery key --from beginning"))).Decode(&line))
	ack := "ack --group QUEUE --partition-id " + line.PartitionID + " --lease " + line.LeaseID

	require.Contains(q, q.run(ExitFailed, "", ack+" id").stderr, "offset")
	require.Contains(q, q.run(ExitDone, "", ack+" id id --offset 2,0 --status dlq").stdout, "dead-lettered 2\n")
	q.requirePending(1)
}

func TestDeliveryFlagsAreChecked(t *testing.T) {
	t.Parallel()
	f := newFake(t)
	for command, want := range map[string]string{
		"pop q --delivery message --per-key 2":           "--per-key requires --delivery key",
		"pop q --delivery key --per-key 10001":           "from 1 to 10000",
		"pop q --delivery keys":                          "--delivery",
		"ack a b --partition-id p --offset 1":            "one value for each",
		"ack a --partition-id p --offset=-1":             "must not be negative",
		"group configure g":                              "--queue",
		"group configure g --queue q --delivery keys":    "--delivery",
		"group configure g --queue q --max-in-flight=-1": "--max-in-flight -1",
		"group configure g --queue q --rate NaN":         "--rate NaN",
		"group configure g --queue q --rate Inf":         "--rate +Inf",
		"group configure g --queue q --from soon":        "--from",
		"group configure --queue q --from end":           "--from requires a group",
	} {
		got := run(t, "", append(strings.Fields(command), "--url", f.URL)...)
		requireCode(t, ExitUsage, got)
		require.Contains(t, got.stderr, want, command)
	}
	require.Empty(t, f.bodies)
}

func TestDeliveryFlagsAreCompleted(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"waggle group c":                       "configure",
		"waggle group configure g --delivery ": "key message partition",
		"waggle group configure g --no":        "--no-discovery --no-fair --no-paused",
		"waggle pop q --delivery=m":            "--delivery=message",
	} {
		require.Equal(t, want, strings.Join(strings.Fields(run(t, "", "__complete", "--", line).stdout), " "), line)
	}
}
