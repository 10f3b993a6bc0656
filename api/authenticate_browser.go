package api

import (
	"net/http"

	"waggle/internal/lib/browser"
)

// checkBrowser applies the host and origin rules and responds to CORS preflights. It returns false if it has responded.
// It runs before authentication because a preflight carries no token.
func (x *exchange) checkBrowser(found *route) bool {
	if !found.probe && !x.server.hosts.Allows(x.r.Host) {
		return x.forbid(reasonHost, "the host name in the request is not allowed; add it to the broker's --allowed-hosts (WAGGLE_ALLOWED_HOSTS)")
	}
	granted, preflight := x.server.origins.Grant(x.w, x.r), browser.IsPreflight(x.r)
	switch {
	case granted && preflight:
		x.noContent()
		return false
	case !granted && browser.IsCrossOrigin(x.r) && (preflight || found.changesState(x.r.Method)):
		return x.forbid(reasonOrigin, "cross-origin request rejected; add the page's origin to the broker's --allowed-origins (WAGGLE_ALLOWED_ORIGINS)")
	}
	return true
}

// changesState reports whether the method may have side effects. A GET is read-only only on a route that also serves HEAD.
func (r *route) changesState(method string) bool {
	switch method {
	case http.MethodHead, http.MethodOptions:
		return false
	case http.MethodGet:
		return r.methods[http.MethodHead] == nil
	}
	return true
}
