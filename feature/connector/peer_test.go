package connector

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nkeys"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/certtest"
)

func TestSecuritySettingsThatCannotWorkAreRejected(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	client := authority.Issue("client")
	expand := strings.NewReplacer(
		"CERT", client.CertFile, "OTHERKEY", authority.KeyFile, "KEY", client.KeyFile,
		"HTTPS", "type: http, baseUrl: 'https://h'",
		"KAFKA", "type: kafka, topic: t, bootstrapServers: k",
		"NATS", "type: nats, subject: s, servers: 'nats://h'",
		"BEARER", "securityProtocol: SASL_SSL, saslMechanism: OAUTHBEARER",
		"CLIENT", "tokenUrl: 'https://h', clientId: a, clientSecret: hunter2",
	).Replace

	for keys, want := range map[string]string{
		"HTTPS, tls: {caFile: KEY}":                                    "tls.caFile: must hold a certificate",
		"HTTPS, tls: {certFile: CERT}":                                 "tls: certFile and keyFile must be given",
		"HTTPS, tls: {certFile: CERT, keyFile: CERT}":                  "tls.keyFile: must hold a private key",
		"HTTPS, tls: {certFile: CERT, keyFile: OTHERKEY}":              "tls.keyFile: is not the key",
		"HTTPS, tls: {certFile: CERT, keyFile: KEY.absent}":            "tls.keyFile: open",
		"HTTPS, tls: {serverName: 'h:443'}":                            "tls.serverName: must be a host name",
		"HTTPS, auth: {type: oauth2, CLIENT, extraParams: {scope: a}}": "extraParams.scope: has a key",
		"type: http, baseUrl: 'http://h', tls: {}":                     "begin baseUrl with https://",
		"type: rabbitmq, url: 'amqp://u:hunter2@h', tls: {}":           "begin url with amqps://",
		"type: rabbitmq, url: 'amqps://h?certfile=a', tls: {}":         "the parameter certfile",
		"type: nats, subject: s, servers: 'ws://h', tls: {}":           "begin servers with wss://",
		"KAFKA, tls: {}": "set securityProtocol to SSL",
		"type: inbox, databaseUrl: 'postgres://h?sslrootcert=KEY'": "databaseUrl: has unusable TLS",
		"KAFKA, oauth: {CLIENT}":                                   "oauth: needs saslMechanism",
		"KAFKA, BEARER":                                            "oauth: is required",
		"KAFKA, BEARER, oauth: {CLIENT, extensions: {a-b: c}}":     "extensions.a-b: a name has only letters",
		"NATS, credentialsFile: KEY":                               "credentialsFile: holds no user JWT",
		"NATS, nkeySeed: hunter2":                                  "nkeySeed: must be an intact user seed",
	} {
		_, errs := parse([]byte("destinations: {d: {queue: q, "+expand(keys)+"}}"), noVariables)
		require.Len(t, errs, 1, keys)
		require.ErrorContains(t, errs[0], want)
		require.NotContains(t, errs[0].Error(), "hunter2")
	}

	_, errs := parse([]byte("sources: {s: {type: http, queue: q, tls: {}}}"), noVariables)
	require.ErrorContains(t, errors.Join(errs...), "does not apply to an HTTP source")
}

func TestSeedsAreReadAsTheNATSLibraryReadsThem(t *testing.T) {
	t.Parallel()
	for i := range 200 {
		pair, err := nkeys.FromRawSeed(nkeys.PrefixByteUser, fmt.Appendf(nil, "%032d", i))
		require.NoError(t, err)
		seed, err := pair.Seed()
		require.NoError(t, err)
		require.Equal(t, string(seed), findSeed(fmt.Sprintf("---\r\n%s\r\n---", seed)))

		seed[3+i%50] = 'A'
		_, err = nkeys.FromSeed(seed)
		require.Equal(t, err == nil, findSeed(string(seed)) != "")
	}
}

func TestNATSCredentialsAreMasked(t *testing.T) {
	t.Parallel()
	pair, err := nkeys.CreateUser()
	require.NoError(t, err)
	seed, err := pair.Seed()
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "user.creds")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "---\neyJa.b.c\n---\n%s\n---", seed), 0o600))

	const file = "destinations: {d: {type: nats, queue: q, subject: s, servers: h, credentialsFile: %q}}"
	f, errs := parse(fmt.Appendf(nil, file, path), noVariables)
	require.Empty(t, errs)
	require.Equal(t, "*** ***", f.Mask(fmt.Errorf("eyJa.b.c %s", seed)))
}

func FuzzFindSeed(f *testing.F) {
	f.Add("SU" + strings.Repeat("A", 56))
	f.Fuzz(func(t *testing.T, text string) {
		if seed := findSeed(text); seed != "" {
			_, err := nkeys.FromSeed([]byte(seed))
			require.NoError(t, err)
		}
	})
}
