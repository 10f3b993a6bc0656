package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const secretWords = `(?i)toast|marmalade`

// Every host that a parser could find in these is a loopback address, or is never dialled because of --check.
func TestMistypedSecretsAreNotPrinted(t *testing.T) {
	t.Parallel()
	const check, database = "serve|--check|--database-url|", "postgres://127.0.0.1:1/app"
	for _, row := range []struct{ arguments, remedy string }{
		{check + "postgres://app:Toast@Marmalade@127.0.0.1:1/app", "@ as %40"},
		{check + "postgres://app:Toast/Marmalade@127.0.0.1:1/app", "/ as %2F"},
		{check + "postgres://127.0.0.1:1/app?password=Toast&Marmalade", "percent-encode"},
		{check + "app:Toast@127.0.0.1:1/app?sslmode=disable", "postgres://"},
		{check + "host=127.0.0.1 password=Toast Marmalade dbname=app", "single quotes"},
		{check + "host=127.0.0.1 user= password=Toast", "single quotes"},
		{check + "postgres://app:Toast|Marmalade@127.0.0.1:1/app", "in quotes"},
		{check + database + "|--direct-url|postgres://app:Toast@Marmalade@127.0.0.1:1/app", "@ as %40"},
		{check + database + "|--jwt-enabled|--jwt-jwks-url|https://app:Toast/Marmalade@127.0.0.1:1/", "/ as %2F"},
		{check + database + "|--jwt-enabled|--jwt-jwks-url|127.0.0.1/keys?token=Toast", "http or https"},
		{check + database + "|--sqs-advertise|https://127.0.0.1:1?token=Toast", "requires --sqs-listen"},
		{check + database + "|--allowed-origins|https://app:Toast,Marmalade@127.0.0.1", "user name or password"},
		{check + database + "|--allowed-hosts|https://app:Toast@127.0.0.1", "user name or password"},
		{check + database + "|--mesh-join|tcp://app:Toast@127.0.0.1:1", "user name or password"},
		{check + database + "|--kafka-advertise|app:Toast@127.0.0.1:1", "user name or password"},
		{"serve|postgres://app:Toast@127.0.0.1:1/app", "after its flag"},
		{"serve|--start-patience|0s|--listen|127.0.0.1:0|--mesh|off|--database-url|" +
			"postgres://app:Toast@127.0.0.1:1/Marmalade@localhost", "/ as %2F"},
		{"migrate|status|--database-url|postgres://app:Toast@127.0.0.1:1/Marmalade@localhost", "/ as %2F"},
		{"doctor|--url|127.0.0.1:1|--database-url|postgres://app:Toast@127.0.0.1:1/Marmalade@localhost", "/ as %2F"},
		{"doctor|--url|http://Toast@127.0.0.1:1/Quince,Marmalade@127.0.0.1:1", "does not respond"},
		{"health|--url|http://app:Toast@127.0.0.1:1/Marmalade@localhost", "/ as %2F"},
		{"health|--url|http://app:Toast,Marmalade@127.0.0.1:1", "comma as %2C"},
		{"health|--url|http://Toast@127.0.0.1:1", "unreachable"},
		{"health|--url|http://127.0.0.1:1?token=Toast", "must not contain a query"},
		{"health|--url|app:Toast://Marmalade@127.0.0.1:1", "percent-encode"},
	} {
		t.Run(row.arguments, func(t *testing.T) {
			t.Parallel()
			got := run(t, "", strings.Split(row.arguments, "|")...)

			require.NotZero(t, got.code)
			require.NotRegexp(t, secretWords, got.stdout+got.stderr)
			require.Contains(t, got.stdout+got.stderr, row.remedy)
		})
	}
}

func TestASecretInPlaceOfItsFileIsNotPrinted(t *testing.T) {
	t.Parallel()
	environ := []string{"DATABASE_URL_FILE=postgres://app:Toast@127.0.0.1:1/app", "JWT_SECRET_FILE=Marmalade"}
	got := invocation{environ: environ}.run(t.Context(), "serve", "--check")

	require.Contains(t, got.stderr, "DATABASE_URL_FILE: no such file")
	require.NotRegexp(t, secretWords, got.stderr)
}

func TestMistypedSecretsOfConnectorsAreRefused(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "connectors.yaml")
	require.NoError(t, os.WriteFile(path, []byte(`
outboxes:
  shop: {databaseUrl: "postgres://app:Toast@Marmalade@127.0.0.1:1/app"}
destinations:
  hook: {type: http, queue: q, baseUrl: "https://app:Toast/Marmalade@127.0.0.1:1"}
  rabbit: {type: rabbitmq, queue: q, exchange: e, url: "amqp://app:Toast#Marmalade@127.0.0.1:1/shop"}
  nats: {type: nats, queue: q, subject: s, servers: "nats://app:Toast,Marmalade@127.0.0.1:1"}
  kafka: {type: kafka, queue: q, topic: t, bootstrapServers: "app:Toast@127.0.0.1:1"}
`), 0o600))
	got := run(t, "", "serve", "--check", "--database-url", "postgres://127.0.0.1:1/app", "--connectors", path)

	for _, key := range []string{"shop.databaseUrl", "hook.baseUrl", "rabbit.url", "nats.servers"} {
		require.Regexp(t, key+": .*percent-encode", got.stderr)
	}
	require.Regexp(t, "kafka.bootstrapServers: .*saslPassword", got.stderr)
	require.NotRegexp(t, secretWords, got.stderr)
}
