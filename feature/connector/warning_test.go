package connector

import (
	"fmt"
	"strings"
	"testing"

	"waggle/internal/lib/yamlfile"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// abbreviations begin the files of the tests below. Each opens two mappings.
var abbreviations = strings.NewReplacer(
	"HTTP", "destinations: {c: {type: http, queue: q, baseUrl: 'https://h'",
	"POST", "destinations: {c: {type: http, queue: q",
	"AMQP", "destinations: {c: {type: rabbitmq, queue: q",
	"KAFKA", "destinations: {c: {type: kafka, queue: q, topic: t, bootstrapServers: k",
	"NATS", "destinations: {c: {type: nats, queue: q, subject: s",
	"S3", "destinations: {c: {type: s3, queue: q, bucket: abc, accessKeyId: a, secretAccessKey: hunter2",
	"INBOUND", "sources: {c: {type: http",
	"OUTBOX", "outboxes: {c: {table: t",
	"LONG", strings.Repeat("x", MaxHeaderName+1),
	"NIL", "00000000-0000-0000-0000-000000000000",
	"TENANT", "00000000-0000-0000-0000-000000000001",
)

// parseAbbreviated requires that a file loads, as all of these did in release 0.4.0.
func parseAbbreviated(t *testing.T, text string) *File {
	t.Helper()
	compile := func(string, Limits) (Program, error) { return nil, nil }
	f, errs := parse([]byte(abbreviations.Replace(text)+"}}"), noVariables, WithCompiler(compile))
	require.Empty(t, errs, text)
	return f
}

func TestASettingWithoutEffectLoadsWithAWarning(t *testing.T) {
	t.Parallel()
	const byHeader = "auth: {type: header, headerValue: hunter2"
	for _, c := range []struct{ file, want string }{
		{"HTTP, headers: {A: ''}", "headers.A: is empty"},
		{"HTTP, headers: {A: hunter2, a: b}", "headers.a: is not sent, because names ignore case and A is sent"},
		{"HTTP, headers: {LONG: a}", "its name has more than 255 bytes"},
		{"HTTP, headers: {content-length: '1'}", "headers.content-length: is not sent"},
		{"HTTP, headers: {Host: 'https://hunter2/'}", "headers.Host: is not sent, because it is not a host name"},
		{"HTTP, headers: {X-Topic: a}", "headers.X-Topic: is replaced by each message's own value"},
		{"HTTP, headers: {Upgrade: a}", "headers.Upgrade: is dropped or fails"},
		{"HTTP, headers: {Authorization: a}, " + byHeader + "}", "headers.Authorization: is replaced by auth"},
		{"HTTP, headers: {Webhook-Id: a}, signingSecret: whsec_AAAA", "Webhook-Id: is replaced by the signature"},
		{"HTTP, " + byHeader + ", headerName: host}", "auth.headerName: is not sent"},
		{"HTTP, " + byHeader + ", headerName: Webhook-Id}, signingSecret: whsec_AAAA", "headerName: replaces a part"},
		{`HTTP, auth: {type: header, headerValue: "hunter2\n"}`, "auth.headerValue: cannot be sent"},
		{"HTTP, signingSecret: '${UNSET:-}'", "signingSecret: is empty, so requests are not signed"},
		{"HTTP, path: '/a#hunter2'", "path: the part from # on is not sent"},
		{"POST, baseUrl: 'https://h/#hunter2'", "baseUrl: the part from # on is not sent"},
		{"POST, baseUrl: 'https://u:hunter2@h', " + byHeader + "}", "baseUrl: its user and password are not sent"},

		{"AMQP, url: 'amqps://h?certfile=a'", "url: presents no client certificate"},
		{"AMQP, url: 'amqps://h?hunter2=1&connection_timeout=1'", "url: has a parameter without effect"},
		{"NATS, servers: h, password: hunter2", "password: has no effect without username"},
		{"NATS, servers: 'nats://u:hunter2@h', token: hunter2", "token: is replaced by the credentials in the URL"},
		{"NATS, servers: h, headers: {Nats-Msg-Id: a}", "headers.Nats-Msg-Id: is replaced"},
		{"S3, endpoint: 'https://s3.eu-west-1.amazonaws.com', region: us-east-2", "names the region eu-west-1"},

		{"OUTBOX, after: delete, retentionDays: 1", "retentionDays: keeps no row"},
	} {
		warnings := parseAbbreviated(t, c.file).Warnings
		if assert.Len(t, warnings, 1, c.file) {
			assert.ErrorContains(t, warnings[0], c.want)
			assert.NotContains(t, warnings[0].Error(), "hunter2")
		}
	}
}

func TestASettingWithAnEffectGetsNoWarning(t *testing.T) {
	t.Parallel()
	for _, file := range []string{
		"HTTP, headers: {Content-Type: a/b, Host: 'bücher.test:8080', Connection: close, Webhook-Id: a}",
		"HTTP, signingSecret: [whsec_AAAA, '${UNSET:-}'], tenant: TENANT",
		"POST, baseUrl: 'http://u:p@h', headers: {Upgrade: a}, auth: {type: header, headerName: X-K, headerValue: v}",
		"KAFKA, headers: {Content-Length: '1', Host: a/b}",
		"AMQP, url: 'amqps://h?certfile=a&keyfile=b&heartbeat=5'",
		"NATS, servers: 'a:4222, TLS://b', username: u, password: p",
		"S3, endpoint: 'https://s3.eu-west-1.amazonaws.com'",
		"OUTBOX, columnMapping: {createdAt: a, created_at: a}, retentionDays: 1",
		"OUTBOX, routes: [{topicPattern: a, queues: [q], transform: x}, {topicPattern: '**', queues: [q]}]",
	} {
		assert.Empty(t, parseAbbreviated(t, file).Warnings, file)
	}
}

func TestASettingIsRefusedIfIgnoringItCouldLoseOrExposeMessages(t *testing.T) {
	t.Parallel()
	compile := func(string, Limits) (Program, error) { return nil, nil }
	for _, c := range []struct{ file, want string }{
		{"HTTP, tenant: NIL", "tenant: the nil UUID selects the default tenant"},
		{"AMQP, url: 'amqp://u:hunter2@h?cacertfile=a'", "url: its TLS parameters have no effect"},
		{"KAFKA, saslMechanism: PLAIN", "saslMechanism: has no effect without a login"},
		{"NATS, servers: 'nats://a, ssl://b'", "servers: has an unknown scheme"},
		{"INBOUND, queue: q, storeHeaders: ['a, b']", "storeHeaders[0]: matches no HTTP header"},
		{"INBOUND, queue: q, idempotencyKeyHeader: 'X-Id:'", "idempotencyKeyHeader: matches no HTTP header"},
		{"INBOUND, queue: q, filter: {exclude: [{header: a b, exists: true}]}", "exclude[0].header: matches no"},
		{"INBOUND, consumption: pull, tenant: TENANT", "tenant: does not apply to the rows of an inbox table"},
		{"OUTBOX, columnMapping: {createdAt: a, created_at: b}", "created_at: conflicts with createdAt"},
		{
			"OUTBOX, routes: [{topicPattern: '**', queues: [q]}, {topicPattern: a, queues: [q], transform: x}]",
			`routes[1].transform: never applies to the queue "q"`,
		},
	} {
		_, errs := parse([]byte(abbreviations.Replace(c.file)+"}}"), noVariables, WithCompiler(compile))
		if assert.Len(t, errs, 1, c.file) {
			assert.ErrorContains(t, errs[0], c.want)
			assert.NotContains(t, errs[0].Error(), "hunter2")
		}
	}
}

func TestTheListOfWarningsIsBounded(t *testing.T) {
	t.Parallel()
	var headers []string
	for i := range yamlfile.MaxErrors + 5 {
		headers = append(headers, fmt.Sprintf("h%d: ''", i))
	}

	warnings := parseAbbreviated(t, "HTTP, headers: {"+strings.Join(headers, ", ")+"}").Warnings
	require.Len(t, warnings, yamlfile.MaxErrors+1)
	require.ErrorContains(t, warnings[yamlfile.MaxErrors], "too many warnings; 5 more")
}
