package node

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"waggle/feature/connector"
	"waggle/internal/lib/browser"
)

// checkAccess validates the settings that decide which tenants and web pages a request may act for.
func (c *Config) checkAccess(refuse func(string, any, string)) {
	if c.JWT.TenantClaim != "" && !c.authenticates() {
		refuse("jwt-tenant-claim", c.JWT.TenantClaim, "requires --jwt-enabled or --api-keys")
	}
	if c.Tenancy && !c.TrustedProxy && c.JWT.TenantClaim == "" {
		refuse("tenancy-header", true, "any client could set the tenant header; set --trusted-proxy "+
			"(or QUEEN_KV_TRUSTED_PROXY=1) to confirm that a reverse proxy sets it, or use --jwt-tenant-claim")
	}
	if c.PublicMetrics && c.JWT.TenantClaim != "" {
		refuse("public-metrics", true, "would show every tenant's names despite --jwt-tenant-claim; "+
			"give Prometheus an operator's read-only credential instead")
	}
	origins, err := browser.ParseOrigins(c.AllowedOrigins)
	if err != nil {
		refuse("allowed-origins", strings.Join(c.AllowedOrigins, ","), err.Error())
	}
	if origins.AllowsAll() && !c.authenticates() {
		refuse("allowed-origins", "*",
			"would give every web page full access; list the origins or set --jwt-enabled or --api-keys")
	}
	if c.hosts, err = browser.ParseHosts(c.hostNames()); err != nil {
		refuse("allowed-hosts", strings.Join(c.AllowedHosts, ","), err.Error())
	}
}

// hostNames returns the names accepted in the Host header, or nothing for all. A web page can point its own name at a
// loopback address, so a broker that relies on serving only this machine accepts no other names.
func (c *Config) hostNames() []string {
	isListed := strings.TrimSpace(strings.Join(c.AllowedHosts, "")) != ""
	if isListed || !c.keepsHTTPLocal() {
		return c.AllowedHosts
	}
	return []string{"localhost", "*.localhost"}
}

// CheckSources refuses a connectors file whose HTTP sources would bypass the broker's authentication. file may be nil.
func (c *Config) CheckSources(file *connector.File) error {
	if file == nil || !c.authenticates() {
		return nil
	}
	names := file.UnauthenticatedSources(c.PublicSources)
	if len(names) == 0 {
		return nil
	}

	cause := fmt.Sprintf("WG0833 anyone could post to these HTTP sources: %s; give each an auth setting, "+
		"or accept that by listing it in --public-sources", strings.Join(names, ", "))
	return &ConfigError{Flag: "public-sources", Value: strings.Join(c.PublicSources, ","), Cause: cause}
}

// allowedHosts adds the advertised host to a configured list, because peers forward requests to it.
func (n *Node) allowedHosts() []string {
	if n.listener == nil && len(n.config.AllowedHosts) == 0 {
		return nil // serveMounted checks the requests that come over a network
	}

	// Before the database is reached, only a host name in --listen is known. IP addresses are always allowed.
	advertised, err := url.Parse(cmp.Or(n.httpURL, n.advertisedURL("127.0.0.1")))
	if err != nil || !n.config.hosts.Restricted() {
		return n.config.hostNames()
	}
	return append(slices.Clone(n.config.hostNames()), advertised.Hostname())
}

// guardAdmin keeps web pages away from the admin listener. --allowed-origins does not apply to it.
func (n *Node) guardAdmin(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		switch {
		case !n.config.hosts.Allows(r.Host):
			http.Error(w, "the host name in the request is not allowed; use the IP address or add the name to --allowed-hosts", http.StatusForbidden)
		case browser.IsCrossOrigin(r):
			http.Error(w, "the admin listener rejects cross-origin requests; open the URL directly", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}
