package kafka_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka"
	"waggle/broker"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/keytest"
)

func TestAnAPIKeySelectsItsTenantWithoutATenantClaim(t *testing.T) {
	t.Parallel()
	keys := keytest.New()
	s := newStubServer(t, kafka.Config{Verifier: auth.NewForKeys(keys.Set, nil)})
	for _, c := range []struct{ tenant, user, want string }{
		{saslOwn, "anything", saslOwn},
		{saslOwn, saslOther, ""},
		{"*", "anything", broker.DefaultTenant.String()},
		{"*", saslOther, saslOther},
	} {
		conn := s.dial()
		login := saslLogin(conn, c.user, keys.Create(t, keyset.Key{Name: "key", Role: "admin", Tenant: c.tenant}))
		if c.want == "" {
			require.Equal(t, kerr.SaslAuthenticationFailed.Code, login.ErrorCode)
			continue
		}
		require.Equal(t, c.want, s.roundTrip(conn, &kmsg.HeartbeatRequest{}).Tenant.String())
	}
}

func TestARevocationEndsConnectionsAndTheirLongPolls(t *testing.T) {
	t.Parallel()
	keys := keytest.New()
	s := newStubServer(t, kafka.Config{Verifier: auth.NewForKeys(keys.Set, nil)})
	for _, poll := range []kmsg.Request{&kmsg.FetchRequest{}, &kmsg.JoinGroupRequest{}} {
		secret := keys.Create(t, keyset.Key{Name: "key", Tenant: saslOwn}, "consume:t")
		idle, waiting := s.dial(), s.dial()
		require.Zero(t, saslSend(idle, "OAUTHBEARER", "n,,\x01auth=Bearer "+secret+"\x01\x01").ErrorCode)
		require.Zero(t, saslLogin(waiting, "user", secret).ErrorCode)

		// The second request waits for its turn, and must not be served.
		for range 2 {
			waiting.Send(poll)
			s.next()
		}
		keys.Revoke(secret)
		waiting.Receive(poll)
		waiting.RequireClosed()
		idle.RequireClosed()
	}
}

func TestAnAPIKeyIsNotRefusedBeforeTheKeysAreLoaded(t *testing.T) {
	t.Parallel()
	conn := newStubServer(t, kafka.Config{Verifier: auth.NewForKeys(&keyset.Set{}, nil)}).dial()
	saslHandshake(conn, 1, "PLAIN")
	conn.Send(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("\x00user\x00" + keyset.NewSecret())})
	conn.RequireClosed()
}
