// Package browser protects HTTP listeners from web pages. Origins detects cross-site request forgery and implements CORS;
// Hosts detects DNS rebinding. The zero value of each type is the broker's default.
package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Origins lists the web origins that may send cross-origin requests. The zero value allows none.
type Origins struct{ allowed []string }

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// ParseOrigins normalizes scheme://host[:port] entries to the form that browsers send. "*" allows every origin.
// Blank entries are ignored.
func ParseOrigins(entries []string) (Origins, error) {
	var origins Origins
	for _, entry := range entries {
		origin := strings.ToLower(strings.TrimSpace(entry))
		if origin == "" {
			continue
		}
		if origin != "*" {
			origin = strings.TrimSuffix(origin, "/")
			u, err := url.Parse(origin)
			if err != nil || origin != u.Scheme+"://"+u.Host || strings.HasSuffix(origin, ":") || !validHost(u.Hostname()) {
				return Origins{}, fmt.Errorf("%q is not an origin; use scheme://host[:port] in ASCII without a path or wildcard, such as https://app.example.com", entry)
			}
			origin = strings.TrimSuffix(origin, defaultPorts[u.Scheme])
		}
		origins.allowed = append(origins.allowed, origin)
	}
	return origins, nil
}

// AllowsAll reports whether the list contains "*".
func (o Origins) AllowsAll() bool { return slices.Contains(o.allowed, "*") }

// Grant reports whether the request comes from an allowed origin, and if so adds the CORS headers to the response.
// It never allows cookies: tokens travel in the Authorization header.
func (o Origins) Grant(w http.ResponseWriter, r *http.Request) bool {
	if len(o.allowed) == 0 {
		return false
	}
	header := w.Header()
	header.Add("Vary", "Origin")
	origin := r.Header.Get("Origin")
	if origin == "" || !o.AllowsAll() && !slices.Contains(o.allowed, origin) {
		return false
	}
	header.Set("Access-Control-Allow-Origin", origin)
	header.Set("Access-Control-Expose-Headers", "*")
	if IsPreflight(r) {
		header.Set("Access-Control-Allow-Methods", "*")
		header.Set("Access-Control-Allow-Headers", "Authorization, *") // the wildcard does not cover Authorization
		header.Set("Access-Control-Max-Age", "600")
	}
	return true
}

// IsPreflight reports whether the request is a CORS preflight.
func IsPreflight(r *http.Request) bool {
	return r.Method == http.MethodOptions && r.Header.Get("Origin") != "" && r.Header.Get("Access-Control-Request-Method") != ""
}

var protection http.CrossOriginProtection

// IsCrossOrigin reports whether a browser sent the request for a page of another origin, whatever its method.
func IsCrossOrigin(r *http.Request) bool {
	if r.Header["Origin"] == nil && r.Header["Sec-Fetch-Site"] == nil {
		return false // avoids copying the request for clients that are not browsers
	}
	// CrossOriginProtection accepts every GET, but a pop is a GET that changes state.
	post := *r
	post.Method = http.MethodPost
	return protection.Check(&post) != nil
}
