package client

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/client/internal/router"
)

// Health is one broker's answer to /health.
type Health struct {
	// URL is the broker that was asked, without the password of a URL that has one.
	URL      string `json:"url"`
	Status   string `json:"status"`
	Database string `json:"database"`
	Engine   string `json:"engine"`
	Version  string `json:"version"`
	// Code is set while the broker is starting. Reason says why it is unhealthy; package fault lists the values.
	Code   string `json:"code,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Clock is what the broker's clock said, cut to the second; zero when it did not say.
	Clock time.Time `json:"-"`
	// Err is set, and the rest mostly empty, when the broker did not answer or is not healthy.
	Err error `json:"-"`
}

// Health asks every broker of the configuration, once each and without fail-over.
func (a *Admin) Health(ctx context.Context) []Health {
	all := make([]Health, len(a.client.router.Configured()))
	done := make(chan struct{})
	for i, s := range a.client.router.Configured() {
		go func() {
			defer func() { done <- struct{}{} }()
			all[i] = a.health(ctx, s)
		}()
	}
	for range a.client.router.Configured() {
		<-done
	}
	return all
}

func (a *Admin) health(ctx context.Context, s *router.Link) Health {
	h := Health{URL: s.Shown}
	got, err := a.client.try(ctx, s, call{method: http.MethodGet, path: "/health"})
	if err != nil {
		var refused *Error
		if errors.As(err, &refused) {
			h.Status = "unhealthy"
			_ = json.Unmarshal([]byte(refused.Message), &h) // a broker says of its database how that is, a proxy before it nothing
		}
		h.Err = shorten(err)
		return h
	}
	h.Clock, _ = http.ParseTime(got.date)
	if err := json.Unmarshal(got.body, &h); err != nil {
		h.Err = fmt.Errorf("decode health: %w", err)
	}
	return h
}

// Clock is what a broker's clock says, cut to the second. Times that are compared with those of messages are better reckoned
// from it than from the clock of this machine.
func (a *Admin) Clock(ctx context.Context) (time.Time, error) {
	got, err := a.client.do(ctx, call{method: http.MethodGet, path: "/health/live"})
	if err != nil {
		return time.Time{}, err
	}
	at, err := http.ParseTime(got.date)
	if err != nil {
		return time.Time{}, fmt.Errorf("parse Date header of response: %w", err)
	}
	return at, nil
}

// Cluster is the cluster as one broker sees it.
type Cluster struct {
	Self       string   `json:"self"`
	ClusterID  string   `json:"clusterId"`
	Members    []Member `json:"members"`
	Leader     *Leader  `json:"leader"`
	Registered int      `json:"registered"`
	// UncheckedClaims lists which of iss and aud the responding broker does not check although it uses a JWKS URL.
	UncheckedClaims []string `json:"uncheckedClaims,omitempty"`
	// Spool is that of the responding broker, or nil if it has none.
	Spool *SpoolStatus `json:"spool,omitempty"`
	// APIKeys reports whether the responding broker runs with --api-keys.
	APIKeys bool `json:"apiKeys,omitempty"`
	// IgnoresAPIKeys reports whether the responding broker has no authentication, although the cluster has API keys.
	IgnoresAPIKeys bool `json:"ignoresApiKeys,omitempty"`
	// TenantClaim is the responding broker's --jwt-tenant-claim, which may be empty. It is nil if the broker accepts no
	// JWTs, or is older than 0.8.0.
	TenantClaim *string `json:"tenantClaim,omitempty"`
}

// Member is one broker of a Cluster.
type Member struct {
	Name    string `json:"name"`
	StartID string `json:"startId"`
	// State is alive, suspect, left or dead.
	State   string `json:"state"`
	Version string `json:"version"`
	HTTP    string `json:"http"`
	Frames  struct {
		Min int `json:"min"`
		Max int `json:"max"`
	} `json:"frames"`
	Schema struct {
		Knows int `json:"knows"`
		Needs int `json:"needs"`
	} `json:"schema"`
	Leader   bool `json:"leader"`
	Draining bool `json:"draining"`
	// Kafka is the advertised host and port of the Kafka listener; empty unless one is open.
	Kafka string `json:"kafka,omitempty"`
}

// Leader is the broker that does the background work.
type Leader struct {
	Name  string `json:"name"`
	Epoch int64  `json:"epoch"`
}

// Member makes a client for one broker of the cluster, which asks that one alone and once. A token that goes to this client's
// brokers by https is not sent in clear: that is an error.
func (a *Admin) Member(m Member, timeout time.Duration) (*Client, error) {
	isTLS := func(url string) bool { return strings.HasPrefix(url, "https:") }
	hasToken := a.client.config.Token != "" || a.client.config.RefreshToken != nil
	if hasToken && !isTLS(m.HTTP) && slices.ContainsFunc(a.client.URLs(), isTLS) {
		return nil, fmt.Errorf("refusing to send the token unencrypted to %s", m.HTTP)
	}
	config := a.client.config
	config.URLs, config.Timeout, config.Rounds = []string{m.HTTP}, timeout, 1
	config.NoDiscovery = true
	other, err := New(config)
	if err != nil {
		return nil, err
	}

	other.token = a.client.token
	if other.owned != nil {
		other.owned.TLSClientConfig = &tls.Config{ServerName: a.nameFor(other.router.Configured()[0])}
	}
	return other, nil
}

// nameFor is what the certificate of another broker has to be good for. One that is known by its address only is held against the name
// by which this client calls its brokers; empty means what the URL says.
func (a *Admin) nameFor(other *router.Link) string {
	if !hasAddress(other) {
		return ""
	}
	for _, s := range a.client.router.Configured() {
		if strings.HasPrefix(s.Base, "https:") && !hasAddress(s) {
			return s.Host
		}
	}
	return ""
}

// hasAddress tells whether the URL has an IP address and no name.
func hasAddress(s *router.Link) bool { return net.ParseIP(s.Host) != nil }

// Cluster asks one broker for its view of the cluster.
func (a *Admin) Cluster(ctx context.Context) (Cluster, error) {
	var got Cluster
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/cluster"}, &got)
	return got, err
}
