package client

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client/internal/router"
	"waggle/client/internal/routing"
	"waggle/internal/domain/discoverywire"
)

// newSeed returns the URL of a mock broker that lists the peer, and serves everything else.
func newSeed(t *testing.T, peer discoverywire.Broker) string {
	seed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		self := discoverywire.Broker{ID: "seed", URL: "http://" + r.Host, Ready: true, Proof: "proof"}

		w.Header().Set(discoverywire.BrokersHeader, "v")
		_ = json.NewEncoder(w).Encode(discoverywire.List{
			Self: self.ID, Challenge: "c", Brokers: []discoverywire.Broker{self, peer},
			Port: local.Port, ClientPort: int(netip.MustParseAddrPort(r.RemoteAddr).Port()),
		})
	}))
	t.Cleanup(seed.Close)
	return seed.URL
}

func TestANewTokenIsNotSentOnARouteThatHasLostItsProof(t *testing.T) {
	t.Parallel()
	var isGone, sawNewToken atomic.Bool
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer new" {
			sawNewToken.Store(true)
		}
		if !isGone.Load() {
			w.Header().Set(discoverywire.ReceiverHeader, "peer")
			w.Header().Set(discoverywire.BrokerHeader, "peer")
			w.Header().Set(discoverywire.ProofHeader, "proof")
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer peer.Close()

	var c *Client
	var learned *router.Link
	c = newClient(t, Config{
		URLs:  []string{newSeed(t, discoverywire.Broker{ID: "peer", URL: peer.URL, Ready: true, Proof: "proof"})},
		Token: "old",
		RefreshToken: func(context.Context) (string, error) {
			isGone.Store(true)
			c.router.Failed(learned, false, "another request has lost its response")
			return "new", nil
		},
	})
	require.NoError(t, changeOnce(t.Context(), c))
	require.Eventually(t, func() bool {
		learned = c.router.Choose(routing.Wish{}, c.router.Configured())
		return learned != nil
	}, time.Minute, 10*time.Millisecond, "the peer is learned")

	_, err := c.do(t.Context(), call{method: http.MethodPost, path: "/change", once: true, first: learned.Name})
	require.False(t, sawNewToken.Load())
	require.NoError(t, err)
}
