package spool

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestAPushForADeletedEncryptedQueueIsReplayedEncrypted(t *testing.T) {
	f := newFixture(t)
	plane := featuretest.Open(t, f.url, testKeys(t))
	config := f.config
	config.DB, config.Broker, config.Keys = plane.Env.DB, plane.Env.Broker, plane.Env.Keys
	s, err := Open(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	s.SetMaintenance(true)
	s.Start()

	options := map[string]any{"encryptionEnabled": true}
	_, err = s.Configure(
		t.Context(),
		broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: "q", Options: options},
	)
	require.NoError(t, err)
	f.spool(s, `"a secret"`)
	_, err = plane.Env.Broker.DeleteQueue(t.Context(), broker.DefaultTenant, "q")
	require.NoError(t, err)

	f.replay(s)
	require.Equal(t, []string{`"a secret"`}, f.payloads(s, "q"))
	const search = `select exists (select from waggle.segment where position('a secret' in body) > 0)`
	inClear, err := pg.ReadValue[bool](t.Context(), config.DB, search)
	require.NoError(t, err)
	require.False(t, inClear)
}
