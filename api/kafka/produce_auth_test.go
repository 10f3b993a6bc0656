package kafka_test

import (
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/broker"
)

const producerSecret = "the secret of the producers' tokens"

// securedProducers is a listener that requires tokens with a tenant claim.
type securedProducers struct {
	*testing.T
	broker *kafkatest.Broker
}

func newSecuredProducers(t *testing.T) securedProducers {
	t.Parallel()
	settings := auth.DefaultSettings()
	settings.Secret = producerSecret
	settings.TenantClaim = "tenant"
	cluster := kafkatest.New(t, 1, func(config *kafka.Config) {
		config.Verifier = auth.New(settings, zap.NewNop())
		config.TenantClaim = true
	})
	return securedProducers{T: t, broker: cluster.Brokers[0]}
}

// newTenant returns a tenant that has the topic "t".
func (p securedProducers) newTenant() uuid.UUID {
	tenant := uuid.New()
	_, err := p.broker.Env.Broker.Configure(p.Context(), broker.ConfigureRequest{Tenant: tenant, Queue: "t"})
	require.NoError(p, err)
	return tenant
}

// logIn authenticates with SASL PLAIN.
func (p securedProducers) logIn(tenant uuid.UUID, role string) *kafkatest.Conn {
	claims := jwt.MapClaims{"role": role, "tenant": tenant.String()}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(producerSecret))
	require.NoError(p, err)

	conn := kafkatest.Dial(p, p.broker.Address)
	handshake := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}
	require.Zero(p, kafkatest.Do[*kmsg.SASLHandshakeResponse](conn, handshake).ErrorCode)
	credentials := &kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00user\x00" + token)}
	require.Zero(p, kafkatest.Do[*kmsg.SASLAuthenticateResponse](conn, credentials).ErrorCode)
	return conn
}

// log returns the payloads of partition 0.
func (p securedProducers) log(tenant uuid.UUID) []string {
	entry := broker.FetchEntry{Queue: "t", Partition: "0", MaxBytes: 1 << 20}
	request := broker.FetchRequest{Tenant: tenant, Entries: []broker.FetchEntry{entry}}
	answers, release, err := p.broker.Env.Broker.Fetch(p.Context(), request)
	require.NoError(p, err)
	defer release()

	var messages []string
	for _, record := range answers[0].Records {
		messages = append(messages, string(record.Payload))
	}
	return messages
}

func TestProducingNeedsARoleThatMayWrite(t *testing.T) {
	p := newSecuredProducers(t)
	for role, allowed := range map[string]bool{
		"admin": true, "read-write": true, "write-only": true, "read-only": false,
	} {
		tenant := p.newTenant()
		conn := p.logIn(tenant, role)
		id := kafkatest.Do[*kmsg.InitProducerIDResponse](conn, kmsg.NewPtrInitProducerIDRequest())
		result := produced(kafkatest.Do[*kmsg.ProduceResponse](conn, unsequenced("1")))

		if allowed {
			require.Zero(t, id.ErrorCode, role)
			require.Equal(t, "0", result, role)
			require.Equal(t, []string{"1"}, p.log(tenant), role)
		} else {
			require.Equal(t, kerr.ClusterAuthorizationFailed.Code, id.ErrorCode, role)
			require.EqualValues(t, -1, id.ProducerID, role)
			require.Equal(t, kerr.TopicAuthorizationFailed.Message, result, role)
			require.Empty(t, p.log(tenant), role)
		}
	}
}

func TestProducersStayInTheirTenant(t *testing.T) {
	p := newSecuredProducers(t)
	first, second := p.newTenant(), p.newTenant()
	send := func(tenant uuid.UUID, value string) string {
		return produced(kafkatest.Do[*kmsg.ProduceResponse](p.logIn(tenant, "write-only"), sequenced(7, 0, 0, value)))
	}

	// The same producer ID and sequence in another tenant is not a retry.
	require.Equal(t, "0", send(first, "1"))
	require.Equal(t, "0", send(second, "2"))
	require.Equal(t, kerr.UnknownTopicOrPartition.Message, send(uuid.New(), "3"))

	require.Equal(t, []string{"1"}, p.log(first))
	require.Equal(t, []string{"2"}, p.log(second))
}
