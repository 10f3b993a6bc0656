package kafka_test

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
	"waggle/internal/testkit"
)

const (
	saslSecret = "a secret that is long enough for a test"
	saslOwn    = "11111111-1111-1111-1111-111111111111"
	saslOther  = "22222222-2222-2222-2222-222222222222"
)

// saslConfig requires tokens with a tenant claim, and allows no clock skew.
func saslConfig() kafka.Config {
	settings := auth.DefaultSettings()
	settings.Secret = saslSecret
	settings.TenantClaim = "tenant"
	settings.ClockSkew = 0
	return kafka.Config{Verifier: auth.New(settings, zap.NewNop()), TenantClaim: true}
}

func saslSign(t *testing.T, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(saslSecret))
	require.NoError(t, err)
	return token
}

func saslToken(t *testing.T, subject, role, tenant string) string {
	return saslSign(t, jwt.MapClaims{"sub": subject, "role": role, "tenant": tenant})
}

func saslHandshake(conn *kafkatest.Conn, version int16, mechanism string) *kmsg.SASLHandshakeResponse {
	request := &kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}
	return kafkatest.Do[*kmsg.SASLHandshakeResponse](conn, request)
}

func saslSend(conn *kafkatest.Conn, mechanism, message string) *kmsg.SASLAuthenticateResponse {
	saslHandshake(conn, 1, mechanism)
	request := &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)}
	return kafkatest.Do[*kmsg.SASLAuthenticateResponse](conn, request)
}

func saslLogin(conn *kafkatest.Conn, user, token string) *kmsg.SASLAuthenticateResponse {
	return saslSend(conn, "PLAIN", "\x00"+user+"\x00"+token)
}

func TestFranzGoAuthenticates(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 1, func(config *kafka.Config) {
		config.Verifier, config.TenantClaim = saslConfig().Verifier, true
	})
	produce := func(mechanism sasl.Mechanism, options ...kgo.Opt) error {
		client := cluster.Client(t, append(options, kgo.SASL(mechanism), kgo.DisableIdempotentWrite())...)
		if err := client.Ping(t.Context()); err != nil {
			return err
		}
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("1")}).FirstErr()
	}
	oldHandshake := kversion.Stable()
	oldHandshake.SetMaxKeyVersion(kmsg.SASLHandshake.Int16(), 0)

	writer := saslToken(t, "billing", "write-only", saslOwn)
	for _, mechanism := range []sasl.Mechanism{
		plain.Auth{User: "billing", Pass: writer}.AsMechanism(),
		oauth.Auth{Token: writer, Extensions: map[string]string{"trace": "x"}}.AsMechanism(),
	} {
		require.NoError(t, produce(mechanism))
		require.NoError(t, produce(mechanism, kgo.MaxVersions(oldHandshake)))
	}
	require.Len(t, cluster.Brokers[0].Consume(t, uuid.MustParse(saslOwn), "orders"), 4)
	require.Empty(t, cluster.Brokers[0].Consume(t, broker.DefaultTenant, "orders"))

	reader := oauth.Auth{Token: saslToken(t, "audit", "read-only", saslOwn)}
	require.ErrorIs(t, produce(reader.AsMechanism()), kerr.TopicAuthorizationFailed)
	require.ErrorIs(t, produce(oauth.Auth{Token: writer + "x"}.AsMechanism()), kerr.SaslAuthenticationFailed)
	require.ErrorIs(t, produce(scram.Auth{User: "u", Pass: "p"}.AsSha256Mechanism()), kerr.UnsupportedSaslMechanism)
}

func TestTheTokenSelectsTheTenant(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, saslConfig())
	const subject = "33333333-3333-3333-3333-333333333333"
	for _, c := range []struct{ claim, user, tenant string }{
		{saslOwn, "anything", saslOwn},
		{saslOwn, saslOwn, saslOwn},
		{saslOwn, subject, saslOwn},
		{saslOwn, saslOther, ""},
		{"*", saslOther, saslOther},
		{"*", "", broker.DefaultTenant.String()},
		{"*", saslOther[1:], ""},
		{"", saslOwn, ""},
		{"{" + saslOwn + "}", "user", ""},
	} {
		conn := server.dial()
		response := saslLogin(conn, c.user, saslToken(t, subject, "read-only", c.claim))
		if c.tenant == "" {
			require.Equal(t, kerr.SaslAuthenticationFailed.Code, response.ErrorCode, "%+v", c)
			conn.RequireClosed()
			continue
		}

		require.Zero(t, response.ErrorCode, "%+v", c)
		require.Zero(t, response.SessionLifetimeMillis, "the token does not expire")
		expected := kafka.Sender{Tenant: uuid.MustParse(c.tenant), Subject: subject, Roles: auth.RoleReadOnly}
		require.Equal(t, expected, server.roundTrip(conn, &kmsg.HeartbeatRequest{}), "%+v", c)
	}
	require.EqualValues(t, 4, server.metric("waggle_kafka_authentication_failures_total", "invalid_tenant"))
}

func TestWithoutATenantClaimAllUseTheDefaultTenant(t *testing.T) {
	t.Parallel()
	config := saslConfig()
	config.TenantClaim = false
	server := newStubServer(t, config)

	conn := server.dial()
	require.Zero(t, saslLogin(conn, saslOther, saslToken(t, "s", "admin", "*")).ErrorCode)
	require.Equal(t, broker.DefaultTenant, server.roundTrip(conn, &kmsg.HeartbeatRequest{}).Tenant)
}

func TestNothingIsServedBeforeAuthentication(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, saslConfig())
	token := saslToken(t, "s", "admin", saslOwn)

	for name, misbehave := range map[string]func(*kafkatest.Conn){
		"no handshake": func(conn *kafkatest.Conn) { conn.Send(&kmsg.HeartbeatRequest{}) },
		"no token": func(conn *kafkatest.Conn) {
			saslHandshake(conn, 1, "PLAIN")
			conn.Send(&kmsg.HeartbeatRequest{})
		},
		"token without handshake": func(conn *kafkatest.Conn) {
			request := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("n,,\x01auth=Bearer " + token + "\x01\x01")}
			response := kafkatest.Do[*kmsg.SASLAuthenticateResponse](conn, request)
			require.Equal(t, kerr.IllegalSaslState.Code, response.ErrorCode)
		},
		"Kerberos": func(conn *kafkatest.Conn) {
			response := saslHandshake(conn, 1, "GSSAPI")
			require.Equal(t, kerr.UnsupportedSaslMechanism.Code, response.ErrorCode)
			require.Equal(t, []string{"OAUTHBEARER", "PLAIN"}, response.SupportedMechanisms)
		},
		"bad bare token": func(conn *kafkatest.Conn) {
			saslHandshake(conn, 0, "PLAIN")
			connWrite(t, conn, append([]byte{0, 0, 0, 4, 0, 'u', 0, 'p'}, connFrame(&kmsg.HeartbeatRequest{})...))
		},
		"another authorization ID": func(conn *kafkatest.Conn) {
			require.NotZero(t, saslSend(conn, "PLAIN", "root\x00u\x00"+token).ErrorCode)
		},
		"malformed PLAIN": func(conn *kafkatest.Conn) { require.NotZero(t, saslSend(conn, "PLAIN", token).ErrorCode) },
		"malformed OAUTHBEARER": func(conn *kafkatest.Conn) {
			require.NotZero(t, saslSend(conn, "OAUTHBEARER", token).ErrorCode)
		},
	} {
		conn := server.dial()
		require.Zero(t, kafkatest.Do[*kmsg.ApiVersionsResponse](conn, &kmsg.ApiVersionsRequest{}).ErrorCode)
		misbehave(conn)
		conn.RequireClosed()
		require.Empty(t, server.started, name)
	}

	for _, entry := range server.logs.All() {
		require.NotContains(t, entry.ContextMap()["detail"], token)
	}
}

func TestRequestsAreSmallBeforeAuthentication(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, saslConfig())
	connWrite(t, server.dial(), connAnnounce(&kmsg.ApiVersionsRequest{}, 64<<10+1))
	server.awaitClosed("oversized", 1)

	conn := server.dial()
	saslHandshake(conn, 0, "PLAIN")
	message := "\x00user\x00" + saslToken(t, "s", "admin", saslOwn)
	connWrite(t, conn, append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
	response := []byte("xxxx")
	_, err := io.ReadFull(conn, response)
	require.NoError(t, err)
	require.Equal(t, make([]byte, 4), response)
	server.roundTrip(conn, connProduce(100<<10))
}

func TestApiVersionsDoesNotExtendTheTimeToAuthenticate(t *testing.T) {
	t.Parallel()
	config := saslConfig()
	config.Limits.Setup = 300 * time.Millisecond
	server := newStubServer(t, config)

	server.dial().Send(&kmsg.ApiVersionsRequest{})
	server.awaitClosed("slow", 1)
}

func TestSASLIsRefusedWithoutAuthentication(t *testing.T) {
	t.Parallel()
	conn := newStubServer(t, kafka.Config{}).dial()
	require.Equal(t, kerr.IllegalSaslState.Code, saslHandshake(conn, 1, "PLAIN").ErrorCode)
	conn.RequireClosed()
}

func TestAnExpiredSessionMustReauthenticate(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, saslConfig())
	expiring := func(role string, at time.Time) string {
		seconds := float64(at.UnixMilli()) / 1000
		return saslSign(t, jwt.MapClaims{"sub": "s", "role": role, "tenant": saslOwn, "exp": seconds})
	}

	// On a busy machine the token may expire before it is used. Then a longer one is tried.
	var renewing, lapsing *kafkatest.Conn
	var expiry time.Time
	for lifetime, accepted := 200*time.Millisecond, false; !accepted; lifetime *= 2 {
		require.Less(t, lifetime, time.Minute)
		renewing, lapsing, expiry = server.dial(), server.dial(), time.Now().Add(lifetime)
		token := expiring("admin", expiry)
		accepted = saslLogin(renewing, "u", token).ErrorCode == 0 && saslLogin(lapsing, "u", token).ErrorCode == 0
	}
	testkit.AwaitTime(expiry.Add(5 * time.Millisecond))

	lapsing.Send(&kmsg.HeartbeatRequest{})
	lapsing.RequireClosed()
	require.Empty(t, server.started)

	response := saslLogin(renewing, "u", expiring("read-only", time.Now().Add(time.Hour)))
	require.InDelta(t, time.Hour.Milliseconds()-30_000, response.SessionLifetimeMillis, 30_001)
	require.Equal(t, auth.RoleReadOnly, server.roundTrip(renewing, &kmsg.HeartbeatRequest{}).Roles)
}

func TestReauthenticationCannotChangeTheIdentity(t *testing.T) {
	t.Parallel()
	server := newStubServer(t, saslConfig())
	operator := saslToken(t, "s", "admin", "*")
	login := func() *kafkatest.Conn {
		conn := server.dial()
		require.Zero(t, saslLogin(conn, saslOwn, operator).ErrorCode)
		return conn
	}

	for user, token := range map[string]string{saslOwn: saslToken(t, "another", "admin", "*"), saslOther: operator} {
		conn := login()
		require.Equal(t, kerr.SaslAuthenticationFailed.Code, saslLogin(conn, user, token).ErrorCode)
		conn.RequireClosed()
	}
	require.Equal(t, kerr.IllegalSaslState.Code, saslHandshake(login(), 1, "OAUTHBEARER").ErrorCode)
}

func TestFranzGoReauthenticatesOnItsConnection(t *testing.T) {
	t.Parallel()
	cluster := kafkatest.New(t, 1, func(config *kafka.Config) {
		settings := auth.DefaultSettings()
		settings.Secret = saslSecret
		settings.ClockSkew = time.Hour
		config.Verifier = auth.New(settings, zap.NewNop())
	})

	// franz-go renews a session that ends within a second before each request.
	var logins, connections atomic.Int32
	mechanism := oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		logins.Add(1)
		expiry := float64(time.Now().UnixMilli()+900) / 1000
		return oauth.Auth{Token: saslSign(t, jwt.MapClaims{"role": "admin", "exp": expiry})}, nil
	})
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		connections.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	seed := cluster.Client(t, kgo.SASL(mechanism), kgo.Dialer(dial)).SeedBrokers()[0]

	testkit.Eventually(t, "the client has reauthenticated", func() bool {
		_, err := seed.Request(t.Context(), kmsg.NewPtrMetadataRequest())
		require.NoError(t, err)
		return logins.Load() > connections.Load()
	})
}
