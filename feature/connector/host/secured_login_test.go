package host_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	natsjwt "github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/certtest"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

type natsKey struct {
	nkeys.KeyPair
	public string
	seed   []byte
}

func newNATSKey(t *testing.T, kind nkeys.PrefixByte) natsKey {
	pair, err := nkeys.CreatePair(kind)
	require.NoError(t, err)
	public, err := pair.PublicKey()
	require.NoError(t, err)
	seed, err := pair.Seed()
	require.NoError(t, err)
	return natsKey{KeyPair: pair, public: public, seed: seed}
}

func (k natsKey) issue(t *testing.T, claims natsjwt.Claims) string {
	token, err := claims.Encode(k.KeyPair)
	require.NoError(t, err)
	return token
}

// credentialsFile writes the file of a new user of the account k.
func (k natsKey) credentialsFile(t *testing.T) string {
	user := newNATSKey(t, nkeys.PrefixByteUser)
	content, err := natsjwt.FormatUserConfig(k.issue(t, natsjwt.NewUserClaims(user.public)), user.seed)
	require.NoError(t, err)

	path := filepath.Join(t.TempDir(), "user.creds")
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func TestNATSWithCredentialsFilesAndSeeds(t *testing.T) {
	t.Parallel()
	operator := newNATSKey(t, nkeys.PrefixByteOperator)
	system, account := newNATSKey(t, nkeys.PrefixByteAccount), newNATSKey(t, nkeys.PrefixByteAccount)
	claims := natsjwt.NewAccountClaims(account.public)
	claims.Limits.DiskStorage = natsjwt.NoLimit
	settings := fmt.Sprintf("operator: %q, system_account: %s, resolver: MEMORY, resolver_preload {%s: %q, %s: %q}",
		operator.issue(t, natsjwt.NewOperatorClaims(operator.public)), system.public,
		account.public, operator.issue(t, claims),
		system.public, operator.issue(t, natsjwt.NewAccountClaims(system.public)))

	var f securedFile
	file := account.credentialsFile(t)
	keys := startSecuredNATS(t, settings, nats.UserCredentials(file))
	f.source("from-file", keys+", stream: s, durable: d, credentialsFile: "+file)
	f.destination("to-file", keys+", subject: s, credentialsFile: "+file)
	foreign := newNATSKey(t, nkeys.PrefixByteAccount).credentialsFile(t)
	f.failing("foreign", keys+", subject: s, credentialsFile: "+foreign, "cannot log in.*credentialsFile")

	user := newNATSKey(t, nkeys.PrefixByteUser)
	settings = fmt.Sprintf("authorization {timeout: 30, users: [{nkey: %s}]}", user.public)
	keys = startSecuredNATS(t, settings, nats.Nkey(user.public, user.Sign)) + ", nkeySeed: " + string(user.seed)
	f.source("from-seed", keys+", stream: s, durable: d")
	f.destination("to-seed", keys+", subject: s")
	f.run(t)
}

// startOAuthKafka starts a broker whose Kafka listener requires TLS and a token, and an endpoint for such tokens. It
// returns connectors that send through its topic t.
func startOAuthKafka(t *testing.T, lifetime time.Duration, issued *atomic.Int32) *securedFile {
	const secret = "a secret of at least thirty-two bytes"
	authority := certtest.NewAuthority(t)
	own := authority.Issue("127.0.0.1")
	endpoint := serveSecured(t, authority.MutualTLS(own), func(w http.ResponseWriter, r *http.Request) {
		key := "another key"
		if r.PostFormValue("audience") == "kafka" {
			key = secret
			issued.Add(1)
		}

		claims := jwt.MapClaims{"sub": "test", "role": "admin", "exp": time.Now().Add(lifetime).Unix() + 1}
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(key))
		assert.NoError(t, err)
		_, _ = fmt.Fprintf(w, "access_token=%s&expires_in=%.0f", token, lifetime.Seconds())
	})

	peer := testkit.StartKafkaCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1,
		"WAGGLE_TLS_CERT="+own.CertFile, "WAGGLE_TLS_KEY="+own.KeyFile, "JWT_ENABLED=true", "JWT_SECRET="+secret)[0]
	createSecuredTopic(t, peer.KafkaAddress(), authority, testkit.SignToken(t, secret, "admin", ""))

	keys := func(audience string) string {
		return fmt.Sprintf(`type: kafka, bootstrapServers: %q, securityProtocol: SASL_SSL, saslMechanism: OAUTHBEARER,
  oauth: {tokenUrl: %q, clientId: a, clientSecret: b, audience: %s, extensions: {logicalCluster: lkc}},
  tls: {caFile: %q, certFile: %q, keyFile: %q}`,
			peer.KafkaAddress(), endpoint, audience, authority.CertFile, own.CertFile, own.KeyFile)
	}

	f := &securedFile{}
	f.source("back", keys("kafka")+", topics: [t], groupId: g")
	f.destination("good", keys("kafka")+", topic: t, compression: zstd")
	f.failing("refused", keys("other")+", topic: t, timeoutMs: 500", "SASL_AUTHENTICATION_FAILED.*audience")
	return f
}

func createSecuredTopic(t *testing.T, address string, authority *certtest.Authority, token string) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: x509.NewCertPool()}
	config.RootCAs.AddCert(authority.Leaf)
	admin, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.DialTLSConfig(config),
		kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	require.NoError(t, err)
	defer admin.Close()

	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
	response, err := request.RequestWith(t.Context(), admin)
	require.NoError(t, err)
	require.Zero(t, response.Topics[0].ErrorCode)
}

func TestKafkaWithOAuthBearer(t *testing.T) {
	t.Parallel()
	var issued atomic.Int32
	startOAuthKafka(t, time.Hour, &issued).run(t)
	require.EqualValues(t, 2, issued.Load(), "each connector's connections share one token")
}

func TestKafkaConnectorsOutliveTheirTokens(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	var issued atomic.Int32
	c := startOAuthKafka(t, 4*time.Second, &issued).run(t)

	for issued.Load() < 8 {
		testkit.Pace(time.Second)
		_, err := c.Push(t.Context(), []client.Item{{Queue: "out", Payload: []byte("2")}})
		require.NoError(t, err)
		testkit.ReceiveMessages(t, c, "in", 1)
	}
}
