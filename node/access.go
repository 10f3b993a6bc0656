package node

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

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
	origins, err := browser.ParseOrigins(c.AllowedOrigins)
	if err != nil {
		refuse("allowed-origins", strings.Join(c.AllowedOrigins, ","), err.Error())
	}
	if origins.AllowsAll() && !c.authenticates() {
		refuse("allowed-origins", "*",
			"would give every web page full access; list the origins or set --jwt-enabled or --api-keys")
	}
	if c.hosts, err = browser.ParseHosts(c.AllowedHosts); err != nil {
		refuse("allowed-hosts", strings.Join(c.AllowedHosts, ","), err.Error())
	}
}

// allowedHosts adds the advertised host to a configured list, because peers forward requests to it.
func (n *Node) allowedHosts() []string {
	// Before the database is reached, only a host name in --listen is known. IP addresses are always allowed.
	advertised, err := url.Parse(cmp.Or(n.httpURL, n.advertisedURL("127.0.0.1")))
	if err != nil || !n.config.hosts.Restricted() {
		return n.config.AllowedHosts
	}
	return append(slices.Clone(n.config.AllowedHosts), advertised.Hostname())
}

// guardAdmin keeps web pages away from the admin listener. It has no authentication, so --allowed-origins does not apply.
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
