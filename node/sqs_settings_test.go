package node_test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/sqs"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestSQSSettingsAreValidated(t *testing.T) {
	t.Parallel()
	validate := func(change func(*node.Config)) error {
		config := node.DefaultConfig("test")
		config.AllowAnonymous = true
		config.DatabaseURL = "postgres://db.invalid/waggle"
		config.SQS = node.SQSConfig{Listen: ":9324", Region: "us-east-1", Protocol: sqs.Frontend{}}
		change(&config)
		return config.Validate()
	}

	for _, url := range []string{"", "http://sqs:9324", "https://sqs.example.com/", "http://[2001:db8::1]"} {
		require.NoError(t, validate(func(c *node.Config) { c.SQS.Advertise = url }), url)
	}
	for _, url := range []string{
		"sqs:9324", "sqs.example.com", "ftp://sqs", "http://", "http://:9324", "http://0.0.0.0:9324", "http://sqs:0",
		"http://sqs:65536", "http://a b", "http://sqs/path", "http://sqs?", "http://sqs#a", "http://user:hunter2@sqs",
	} {
		err := validate(func(c *node.Config) { c.SQS.Advertise = url })
		require.ErrorContains(t, err, "--sqs-advertise", url)
		require.NotContains(t, err.Error(), "hunter2")
	}
	for _, region := range []string{"", "us:east", "US-EAST-1", "us east"} {
		require.ErrorContains(t, validate(func(c *node.Config) { c.SQS.Region = region }), "--sqs-region", region)
	}

	keys := filepath.Join(t.TempDir(), "keys.yaml")
	writeSQSKey(t, keys, "billing")
	malformed := filepath.Join(t.TempDir(), "keys.yaml")
	require.NoError(t, os.WriteFile(malformed, []byte("keys: [billing]"), 0o600))
	withKeys := func(path string) func(*node.Config) {
		return func(c *node.Config) { c.JWTEnabled, c.JWT.Secret, c.SQS.KeysFile = true, tokenSecret, path }
	}
	header := func(c *node.Config) { c.Tenancy, c.TrustedProxy = true, true }

	for _, test := range []struct {
		want   string
		change func(*node.Config)
	}{
		{"--sqs-listen", func(c *node.Config) { c.SQS.Listen = "9324" }},
		{"only in `waggle serve`", func(c *node.Config) { c.SQS.Protocol = nil }},
		{"requires --sqs-listen", func(c *node.Config) { c.SQS.Listen, c.SQS.Advertise = "", "http://sqs" }},
		{"requires --sqs-listen", func(c *node.Config) { c.SQS.Listen, c.SQS.KeysFile = "", keys }},
		{"requires --jwt-enabled", func(c *node.Config) { c.SQS.KeysFile = keys }},
		{"--sqs-keys-file", withKeys(keys + ".missing")},
		{"--sqs-keys-file", withKeys(malformed)},
		{"--jwt-tenant-claim", header},
	} {
		require.ErrorContains(t, validate(test.change), test.want)
	}

	require.NoError(t, validate(func(c *node.Config) {
		withKeys(keys)(c)
		header(c)
		c.JWT.TenantClaim = "tenant"
	}))
}

func TestSQSSettingsStopStartup(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = taken.Close() }()

	refused := func(database string, exit int, want string, settings ...string) {
		t.Helper()
		settings = append(settings, "WAGGLE_SQS_LISTEN="+taken.Addr().String())
		m := testkit.NewMember(t, "refused", database, settings...)
		m.EnableKafka(t) // which opens first, and must close again
		m.Launch(t)
		require.Equal(t, exit, m.ExitCode(t, testkit.Timeout), m.Log)
		require.Contains(t, m.Log.String(), want)
	}

	database := pgtest.New(t)
	settings, keys := sqsKeySettings(t)
	require.NoError(t, os.Remove(keys))
	refused(database.URL, 2, "--sqs-keys-file", settings...)

	// An address in use is found although the listener would stay closed.
	refused(database.URL, 6, "sqs-listen")
	refused(pgtest.New(t, pgtest.Finalized()).URL, 6, "sqs-listen")
}

func TestAnSQSListenerForOtherHostsWarnsWithoutAuthentication(t *testing.T) {
	t.Parallel()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, "WAGGLE_SQS_LISTEN=:0", allowAnonymous)[0]
	require.Contains(t, m.Log.Await(t, "WG0041"), "SQS clients have full access")
}
