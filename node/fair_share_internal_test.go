package node

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

func TestOnlyABrokerThatKnowsItsCallersHasAGate(t *testing.T) {
	hasGate := func(config Config) bool {
		return (&Node{config: config, registry: prometheus.NewRegistry()}).newGate() != nil
	}
	require.False(t, hasGate(Config{}))
	require.True(t, hasGate(Config{Tenancy: true}))
	require.True(t, hasGate(Config{JWTEnabled: true}))
	require.True(t, hasGate(Config{APIKeys: true}))
	require.False(t, hasGate(Config{APIKeys: true, NoFairShare: true}))
}
