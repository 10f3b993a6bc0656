package api

import (
	"waggle/api/internal/web"
	"waggle/internal/lib/browser"
)

// checkBrowser applies the host and origin rules and responds to CORS preflights. It returns false if it has responded.
// It runs before authentication because a preflight carries no token.
func (s *accessChecks) checkBrowser(x *web.Exchange, found *web.Route) bool {
	x.ForeignHost = !s.hosts.Allows(x.R.Host)
	if x.ForeignHost && !found.Probe {
		return x.Forbid(reasonHost, "the host name in the request is not allowed; "+
			"add it to the broker's --allowed-hosts (WAGGLE_ALLOWED_HOSTS)")
	}
	granted, preflight := s.origins.Grant(x.W, x.R), browser.IsPreflight(x.R)
	switch {
	case granted && preflight:
		x.NoContent()
		return false
	case !granted && browser.IsCrossOrigin(x.R) && (preflight || found.ChangesState(x.R.Method)):
		return x.Forbid(reasonOrigin, "cross-origin request rejected; "+
			"add the page's origin to the broker's --allowed-origins (WAGGLE_ALLOWED_ORIGINS)")
	}
	return true
}
