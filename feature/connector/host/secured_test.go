package host_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/certtest"
	"waggle/internal/testkit/natstest"
	"waggle/internal/testkit/rabbittest"
	"waggle/pg/pgtest"
)

// securedName is the name in the servers' certificates. It is never resolved.
const securedName = "peer.test"

// securedFile collects the connectors of a test, and the errors that they must show.
type securedFile struct {
	sources, destinations []string
	problems              map[string]string
}

func (f *securedFile) source(name, keys string) {
	f.sources = append(f.sources, fmt.Sprintf("%s: {queue: in, %s}", name, keys))
}

func (f *securedFile) destination(name, keys string) {
	f.destinations = append(f.destinations, fmt.Sprintf("%s: {queue: out, %s}", name, keys))
}

// failing adds a destination whose line in waggle connector list must match a pattern.
func (f *securedFile) failing(name, keys, pattern string) {
	f.destination(name, keys)
	if f.problems == nil {
		f.problems = map[string]string{}
	}
	f.problems[name] = pattern
}

// mistakes adds a destination for each common mistake with a server that requires a certificate from authority.
func (f *securedFile) mistakes(t *testing.T, keys string, authority *certtest.Authority) {
	other := certtest.NewAuthority(t)
	valid := authority.Issue("waggle")

	f.failing("wrong-ca", keys+tlsBlock(other, valid), `unknown authority.*set tls.caFile`)
	f.failing("expired", keys+tlsBlock(authority, authority.IssueExpired("waggle")), `expired at .*renew tls.certFile`)
	f.failing("untrusted", keys+tlsBlock(authority, other.Issue("waggle")), `trusts`)
	f.failing("wrong-name", keys+strings.Replace(tlsBlock(authority, valid), securedName, "other.test", 1),
		`valid for peer.test, not other.test.*tls.serverName`)
	f.failing("anonymous", fmt.Sprintf("%s, tls: {caFile: %q, serverName: %s}", keys, authority.CertFile, securedName),
		`requires a client certificate.* set tls.certFile and tls.keyFile`)
}

// run starts a broker, pushes a message to the destinations, and waits for the errors and for the sources.
func (f *securedFile) run(t *testing.T) *client.Client {
	file := testkit.ConnectorsFile(t, "sources: {%s}\ndestinations: {%s}",
		strings.Join(f.sources, ", "), strings.Join(f.destinations, ", "))
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1, file)[0].URL
	c := testkit.NewClient(t, url)
	_, err := c.Push(t.Context(), []client.Item{{Queue: "out", Payload: []byte("1")}})
	require.NoError(t, err)

	shell := testkit.Shell{T: t, URL: url}
	for name, pattern := range f.problems {
		line := regexp.MustCompile(`(?m)(^|\s)` + name + `\s.*` + pattern)
		var list string
		for range testkit.Polls(testkit.Timeout, 100*time.Millisecond) {
			list = shell.Run(0, "", "connector list")
			if line.MatchString(list) {
				break
			}
		}
		require.Regexp(t, line, list)
		t.Log(line.FindString(list))
	}

	if len(f.sources) > 0 {
		require.Equal(t, "1", string(testkit.ReceiveMessages(t, c, "in", len(f.sources))[0].Data))
	}
	return c
}

func tlsBlock(trusted *certtest.Authority, identity certtest.Certificate) string {
	return fmt.Sprintf(", tls: {caFile: %q, certFile: %q, keyFile: %q, serverName: %s}",
		trusted.CertFile, identity.CertFile, identity.KeyFile, securedName)
}

func serveSecured(t *testing.T, config *tls.Config, handler http.HandlerFunc) string {
	server := httptest.NewUnstartedServer(handler)
	server.TLS = config
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.URL
}

func TestHTTPWithMutualTLS(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	valid := tlsBlock(authority, authority.Issue("waggle"))
	received := make(chan string, 100)
	receive := func(_ http.ResponseWriter, r *http.Request) { received <- r.Header.Get("Authorization") }
	receiver := serveSecured(t, authority.MutualTLS(authority.Issue(securedName)), receive)
	outdated := serveSecured(t, authority.MutualTLS(authority.IssueExpired(securedName)), receive)
	// The token endpoint's certificate does not have the serverName.
	endpoint := serveSecured(t, authority.MutualTLS(authority.Issue("127.0.0.1")),
		func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "access_token=granted") })

	var f securedFile
	keys := fmt.Sprintf("type: http, baseUrl: %q", receiver)
	const auth = ", auth: {type: oauth2, tokenUrl: %q, clientId: a, clientSecret: b}"
	f.destination("good", keys+valid+fmt.Sprintf(auth, endpoint))
	f.failing("endpoint", keys+valid+fmt.Sprintf(auth, receiver), "certificate in tokenUrl")
	f.failing("outdated", fmt.Sprintf("type: http, baseUrl: %q", outdated)+valid, "has expired.*renew the server's")
	f.mistakes(t, keys, authority)
	f.run(t)

	testkit.Eventually(t, "the receiver has a request", func() bool { return len(received) > 0 })
	assert.Equal(t, "Bearer granted", <-received)
}

// startSecuredNATS starts a server with the stream s, which takes the subject s.
func startSecuredNATS(t *testing.T, settings string, login ...nats.Option) string {
	server := natstest.New(t, "authorization {timeout: 30}\n"+settings)
	server.Start()

	conn, err := nats.Connect(server.URL(), append(login, nats.Timeout(testkit.Timeout))...)
	require.NoError(t, err)
	defer conn.Close()
	js, err := conn.JetStream()
	require.NoError(t, err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "s", Subjects: []string{"s"}})
	require.NoError(t, err)
	return fmt.Sprintf("type: nats, servers: '%s'", server.URL())
}

func TestNATSWithMutualTLS(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	valid := tlsBlock(authority, authority.Issue("waggle"))
	own := authority.Issue(securedName)
	settings := fmt.Sprintf("tls {cert_file: %q, key_file: %q, ca_file: %q, verify: true, timeout: 30}",
		own.CertFile, own.KeyFile, authority.CertFile)
	keys := startSecuredNATS(t, settings, nats.Secure(&tls.Config{ServerName: securedName}),
		nats.RootCAs(authority.CertFile), nats.ClientCert(own.CertFile, own.KeyFile))
	plaintext := startSecuredNATS(t, "")

	var f securedFile
	f.source("back", keys+", stream: s, durable: d"+valid)
	f.destination("good", keys+", subject: s"+valid)
	f.failing("plaintext", plaintext+", subject: s"+valid, "secure connection not available")
	f.mistakes(t, keys+", subject: s", authority)
	f.run(t)
}

func TestKafkaWithMutualTLS(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	valid := tlsBlock(authority, authority.Issue("waggle"))
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"),
		kfake.TLS(authority.MutualTLS(authority.Issue(securedName))))
	require.NoError(t, err)
	t.Cleanup(server.Close)

	var f securedFile
	keys := fmt.Sprintf("type: kafka, securityProtocol: SSL, bootstrapServers: %q", server.ListenAddrs()[0])
	f.source("back", keys+", topics: [t], groupId: g"+valid)
	f.destination("good", keys+", topic: t"+valid)
	f.mistakes(t, keys+", topic: t, timeoutMs: 500", authority)
	f.run(t)
}

func TestRealRabbitMQWithMutualTLS(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	own, identity := authority.Issue(securedName), authority.Issue("guest")
	port := peerPort(t)
	server := rabbittest.New(
		t,
		fmt.Sprintf(`ssl_listeners [{"127.0.0.1",%d}]`, port),
		fmt.Sprintf(`ssl_options [{cacertfile,%q},{certfile,%q},{keyfile,%q},{verify,verify_peer},%s]`,
			authority.CertFile, own.CertFile, own.KeyFile, "{fail_if_no_peer_cert,true}"),
		"ssl_cert_login_from common_name",
		`auth_mechanisms ['PLAIN','EXTERNAL']`,
	)
	server.EnablePlugin(t, "rabbitmq_auth_mechanism_ssl")
	server.Start(t)

	var f securedFile
	address := fmt.Sprintf("127.0.0.1:%d/", port)
	parameters := fmt.Sprintf("?cacertfile=%s&certfile=%s&keyfile=%s&server_name_indication=%s",
		authority.CertFile, identity.CertFile, identity.KeyFile, securedName)
	for name, url := range map[string]string{
		"external":   "'amqps://" + address + "'" + tlsBlock(authority, identity),
		"password":   "'amqps://guest:guest@" + address + "'" + tlsBlock(authority, authority.Issue("nobody")),
		"parameters": "'amqps://guest:guest@" + address + parameters + "'",
	} {
		_, err := server.Channel(t).QueueDeclare(name, true, false, false, false, amqp.Table{})
		require.NoError(t, err)
		f.source("from-"+name, "type: rabbitmq, queueName: "+name+", connectionUrl: "+url)
		f.destination("to-"+name, "type: rabbitmq, routingKey: "+name+", url: "+url)
	}

	keys := "type: rabbitmq, url: 'amqps://" + address + "'"
	f.mistakes(t, keys, authority)
	f.failing("unknown-user", keys+tlsBlock(authority, authority.Issue("nobody")), "create the RabbitMQ user")
	f.run(t)
}
