package cli_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/cli"
	"waggle/feature/connector/host"
)

// sampleConnectors names variables and files that do not exist.
const sampleConnectors = `
sources:
  hooks:
    type: http
    queue: events
    splitPath: $[*]
    idempotencyKeyPath: $.id
    aggregateIdPath: $.customer
    eventTypePath: $.type
    storeHeaders: [X-Trace]
    auth: {type: hmac, secret: "${SAMPLE_UNSET}"}
    filter: {exclude: [{header: X-Test, exists: true}]}
  form: {type: http, queue: events, idempotencyKeyPath: $.id, maxBodyBytes: 1KiB}
  records:
    {type: kafka, queue: events, topics: [t], groupId: g, bootstrapServers: "${SAMPLE_UNSET}", payloads: any,
     securityProtocol: SASL_SSL, saslUsername: u, saslPassword: "file:/missing", tls: {caFile: /missing}}
  twice: {type: nats, consumption: pull, servers: "${SAMPLE_UNSET}", stream: s, durable: d}
  hooks.broken: {type: http, queue: q, splitPaht: $}
destinations:
  twice:
    type: nats
    queue: events
    servers: ${SAMPLE_UNSET}
    subject: "orders.{{ payload.region }}.{{ topic }}"
    topics: ["order.*"]
  billing:
    type: http
    queue: events
    baseUrl: https://user:hunter2@billing.example.com/hunter2?token=hunter2
    path: /events?key=hunter2
    headers: {X-Own: hunter2, X-Unset: "${SAMPLE_UNSET}"}
    auth: {type: basic, username: u, password: hunter2}
  archive: {type: s3, queue: events, bucket: logs, prefix: a, accessKeyId: "${SAMPLE_UNSET}"}
outboxes:
  shop:
    databaseUrl: ${SAMPLE_UNSET}
    routes: [{topicPattern: "order.*", queues: [a, b]}]
`

type sampleRun struct {
	code           int
	stdout, stderr string
}

func testSample(t *testing.T, connectors string, sample io.Reader, args ...string) sampleRun {
	t.Helper()
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	require.NoError(t, os.WriteFile(path, []byte(connectors), 0o600))

	var stdout, stderr bytes.Buffer
	code := cli.Run(t.Context(), &cli.Session{
		Args:    append([]string{"connector", "test", args[0], "-"}, args[1:]...),
		Environ: []string{"WAGGLE_CONNECTORS=" + path},
		Stdin:   sample, Stdout: &stdout, Stderr: &stderr,
	})
	return sampleRun{code, stdout.String(), stderr.String()}
}

// previewOf requires an exit code, and returns the JSON output with compact payloads.
func previewOf(t *testing.T, connectors string, code int, sample string, args ...string) host.Preview {
	t.Helper()
	run := testSample(t, connectors, strings.NewReader(sample), append(args, "--json")...)
	require.Equal(t, code, run.code, run)

	var compact bytes.Buffer
	require.NoError(t, json.Compact(&compact, []byte(run.stdout)))
	var preview host.Preview
	require.NoError(t, json.Unmarshal(compact.Bytes(), &preview))
	return preview
}

func TestASampleOfASourceIsDecodedAndSplit(t *testing.T) {
	t.Parallel()
	const first = `{"id":1,"customer":"c","type":"paid"}`
	var compressed strings.Builder
	writer := gzip.NewWriter(&compressed)
	_, err := io.WriteString(writer, "["+first+`,{"id":1},{}]`)
	require.NoError(t, err)
	require.NoError(t, writer.Close())

	got := previewOf(t, sampleConnectors, cli.ExitRefused, compressed.String(),
		"hooks", "--header", "Content-Encoding: gzip", "--header", "x-trace=a=b", "--header", "Other=1")
	require.Len(t, got.Results, 3)
	require.Equal(t, host.Result{
		Outcome: host.OutcomeStored, Queue: "events", IdempotencyKey: "1", Key: "c", Topic: "paid",
		Headers: map[string]string{"X-Trace": "a=b"}, Payload: []byte(first),
	}, got.Results[0])
	require.Equal(t, host.OutcomeDuplicate, got.Results[1].Outcome)
	require.Equal(t, host.OutcomeDeadLetter, got.Results[2].Outcome)
	require.Contains(t, got.Notes[0], "authentication was skipped")

	got = previewOf(t, sampleConnectors, cli.ExitDone, "[]", "hooks", "--header", "X-Test=1")
	require.Equal(t, host.OutcomeFiltered, got.Results[0].Outcome)

	const formType = "Content-Type=application/x-www-form-urlencoded"
	got = previewOf(t, sampleConnectors, cli.ExitDone, "id=a+b", "form", "--header", formType)
	require.JSONEq(t, `{"id":"a b"}`, string(got.Results[0].Payload))

	for sample, status := range map[string]int{"{": 400, "{}": 400, strings.Repeat(" ", 1025): 413} {
		require.Equal(t, status, previewOf(t, sampleConnectors, cli.ExitRefused, sample, "form").Results[0].Status)
	}

	got = previewOf(t, sampleConnectors, cli.ExitDone, "\x00\xff", "records", "--key", "k")
	require.Equal(t, []string{"k", "base64"}, []string{got.Results[0].Key, got.Results[0].Encoding})

	got = previewOf(t, sampleConnectors, cli.ExitDone, "\xef\xbb\xbf1", "twice", "--kind", "source")
	require.Equal(t, []string{"inbox", "1"}, []string{got.Results[0].Table, string(got.Results[0].Payload)})
	require.Contains(t, got.Notes[0], "byte order mark")
}

func TestASampleOfADestinationShowsItsAddressAndNoSecret(t *testing.T) {
	t.Parallel()
	result := func(code int, sample, topic string) host.Result {
		return previewOf(t, sampleConnectors, code, sample, "twice", "--kind=destination", "--topic", topic).Results[0]
	}
	require.Equal(t, "orders.eu.order.paid", result(cli.ExitDone, `{"region":"eu"}`+"\r\n", "order.paid").Address)
	require.Equal(t, host.OutcomeFiltered, result(cli.ExitDone, `{}`, "other").Outcome)
	require.Equal(t, host.OutcomeDeadLetter, result(cli.ExitRefused, `{"region":">"}`, "order.paid").Outcome)

	archived := previewOf(t, sampleConnectors, cli.ExitDone, "text", "archive", "--raw", "--header=a=1").Results[0]
	require.Equal(t, map[string]string{"a": "1"}, archived.Headers, "an archive adds no headers")
	require.Equal(t, []string{"s3://logs/a", `"text"`}, []string{archived.Address, string(archived.Payload)})

	run := testSample(t, sampleConnectors, strings.NewReader("{\n\"a\": \"\u009b2J\u202e\"}"), "billing", "--key", "k")
	require.Equal(t, sampleRun{stdout: `destination billing: sent
  address          https://billing.example.com/***/events
  key              k
  header           Authorization: ***
  header           Content-Type: application/json
  header           X-Attempt: 1
  header           X-Message-Id: sample
  header           X-Message-Key: k
  header           X-Own: ***
  header           X-Topic: events
  header           X-Unset: ***
  payload          {"a":"\u009b2J\u202e"}
`}, run)
}

func TestASampleOfAnOutboxShowsItsQueues(t *testing.T) {
	t.Parallel()
	got := previewOf(t, sampleConnectors, cli.ExitDone, "1", "shop", "--topic", "order.paid", "--key", "k")
	want := host.Result{Outcome: host.OutcomeStored, Queue: "a", Key: "k", Topic: "order.paid", Payload: []byte("1")}
	require.Equal(t, want, got.Results[0])
	require.Equal(t, "b", got.Results[1].Queue)

	got = previewOf(t, sampleConnectors, cli.ExitRefused, "1", "shop", "--topic", "other")
	require.Contains(t, got.Results[0].Reason, "no route matches")
}

func TestMistakesInTestingASampleAreNamed(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"twice":                          "add --kind destination or --kind source",
		"absent":                         `has no connector "absent"; it has archive, billing, twice, shop`,
		"hooks --kind outbox":            `has no outbox "hooks"`,
		"hooks.broken":                   "splitPaht: unknown key",
		"hooks --topic t":                "a source takes no --topic",
		"hooks --key k":                  "only a Kafka source takes --key",
		"hooks --header a":               "must be NAME=VALUE",
		"hooks --header a=1 --header A=": "given twice",
		"shop --raw":                     "needs --topic",
		"billing":                        "not one JSON value",
	} {
		run := testSample(t, sampleConnectors, strings.NewReader("{"), strings.Fields(command)...)
		require.Equal(t, cli.ExitUsage, run.code, command)
		require.Contains(t, run.stderr, want)
	}

	run := testSample(t, sampleConnectors, bytes.NewReader(make([]byte, 25<<20+1)), "hooks")
	require.Contains(t, run.stderr, "exceeds 25 MiB")
}

func TestASampleIsTransformedAtEachStage(t *testing.T) {
	t.Parallel()
	const connectors = `
sources:
  in: {type: http, queue: q, idempotencyKeyPath: $.id, transform: {expression: "a * 2", timeoutMs: 5000}}
  lax: {type: http, queue: q, idempotencyKeyPath: $.id, transform: {expression: "$error('no')", onError: skip}}
destinations:
  out:
    {type: kafka, queue: q, bootstrapServers: b, topic: "t.{{ payload.id }}",
     transform: {expression: "a * 2", timeoutMs: 5000}}
outboxes:
  shop:
    routes:
      - {topicPattern: "**", queues: [doubled], transform: {expression: "a * 2", timeoutMs: 5000}}
      - {topicPattern: "**", queues: [plain]}
`
	const good, bad = `{"id":"x","a":21}`, `{"id":"x","a":"text"}`
	for command, failure := range map[string]host.Outcome{
		"in": host.OutcomeRefused, "out": host.OutcomeRetried, "shop --topic t": host.OutcomeFailed,
	} {
		args := strings.Fields(command)
		require.Equal(t, "42", string(previewOf(t, connectors, cli.ExitDone, good, args...).Results[0].Payload))
		require.Equal(t, failure, previewOf(t, connectors, cli.ExitRefused, bad, args...).Results[0].Outcome)
	}

	out := previewOf(t, connectors, cli.ExitDone, good, "out")
	require.Equal(t, "t.x", out.Results[0].Address, "a template sees the payload before the transform")

	lax := previewOf(t, connectors, cli.ExitDone, good, "lax")
	require.Equal(t, good, string(lax.Results[0].Payload))
	require.Contains(t, lax.Notes[0], "transform skipped: the transform failed")
}
