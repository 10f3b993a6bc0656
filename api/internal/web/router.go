package web

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Handler serves a request.
type Handler func(*Exchange)

// Route is one path of the contract. Its pattern is its name in metrics and logs.
type Route struct {
	// Pattern is the path, with :name for each name in it.
	Pattern string
	// Formerly is a second path of the route, which the brokers and clients of 0.6.0 and 0.7.0 send. Empty for most.
	Formerly string
	// Scoped routes belong to a tenant. A route that is not scoped, neutral or a probe is cluster-wide and denied to
	// tenant tokens.
	Scoped bool
	// Neutral routes expose no tenant or cluster state.
	Neutral bool
	// Probe routes are health checks. They are neutral and accept any Host header.
	Probe bool
	// Stub routes are not there: they keep names with slashes from being seen where clients look for what has never
	// been.
	Stub bool
	// CatchAll gives unencoded slashes to the second of two names instead of the first.
	CatchAll bool
	// NoSlash is for a route whose name is an ID. Longer paths do not match it.
	NoSlash bool
	// Methods has the handler of each method.
	Methods map[string]Handler
	// Allow is the header of a 405. NewRouter sets it.
	Allow string

	// A pattern with names falls apart at its names: fixed[0] name fixed[1] name … The last piece is empty when the
	// pattern ends with a name.
	fixed []string
}

// Unmatched stands for every path that is no route.
var Unmatched = &Route{Pattern: "unmatched"}

// Router finds the route of a path. net/http's own would clean paths, redirect, and answer 404 where the contract
// has 405. Routes without names are looked up whole; routes with names are tried in order.
type Router struct {
	static map[string]*Route
	named  []*Route
}

// NewRouter returns a router that tries the routes with names in this order.
func NewRouter(routes []*Route) *Router {
	t := &Router{static: make(map[string]*Route)}
	for _, r := range routes {
		r.Allow = strings.Join(slices.Sorted(maps.Keys(r.Methods)), ", ")
		t.add(r, r.Pattern)
		if r.Formerly != "" {
			second := *r
			t.add(&second, r.Formerly)
		}
	}
	return t
}

// add lets a route be found by a path, which is its pattern or its second one.
func (t *Router) add(r *Route, path string) {
	if !strings.Contains(path, ":") {
		t.static[path] = r
		return
	}
	r.fixed = splitPattern(path)
	t.named = append(t.named, r)
}

// splitPattern cuts /a/:name/b/:name into "/a/", "/b/", "".
func splitPattern(pattern string) []string {
	var fixed []string
	for {
		before, rest, found := strings.Cut(pattern, ":")
		fixed = append(fixed, before)
		if !found {
			return fixed
		}
		end := strings.IndexByte(rest, '/')
		if end < 0 {
			end = len(rest)
		}
		pattern = rest[end:]
	}
}

// Find returns the route that the path means, the handler for the method (nil if the route does not have it) and the
// decoded names. Where several patterns match, because names may hold slashes, the first one that has the method
// wins; if a name would be empty there, the path means nothing.
func (t *Router) Find(method, path string) (*Route, Handler, []string) {
	if r, ok := t.static[path]; ok {
		return r, r.Methods[method], nil
	}
	best := Unmatched
	for _, r := range t.named {
		names, ok := r.match(path)
		switch handle := r.Methods[method]; {
		case !ok:
		case handle == nil:
			if best == Unmatched && !slices.Contains(names, "") {
				best = r
			}
		case slices.Contains(names, ""):
			return Unmatched, nil, nil
		default:
			return r, handle, names
		}
	}
	return best, nil, nil
}

// match cuts the names out of a path. The fixed words are sought from the right: what they leave over to the left
// belongs to a name, slashes and all.
func (r *Route) match(path string) ([]string, bool) {
	rest, ok := strings.CutPrefix(path, r.fixed[0])
	if !ok {
		return nil, false
	}
	last := len(r.fixed) - 1
	if rest, ok = strings.CutSuffix(rest, r.fixed[last]); !ok || r.NoSlash && strings.Contains(rest, "/") {
		return nil, false
	}
	names := make([]string, last)
	for i := last - 1; i > 0; i-- {
		at := strings.LastIndex(rest, r.fixed[i])
		if r.CatchAll {
			at = strings.Index(rest, r.fixed[i])
		}
		if at < 0 {
			return nil, false
		}
		names[i] = rest[at+len(r.fixed[i]):]
		rest = rest[:at]
	}
	names[0] = rest
	for i, name := range names {
		names[i] = PercentDecode(name, false)
	}
	return names, true
}

// RequestPath is the path as the client sent it. URL.EscapedPath will not do: it forgets which slashes were encoded
// as soon as the path holds a raw character that it would have encoded itself, a quote for instance.
func RequestPath(r *http.Request) string {
	path, _, _ := strings.Cut(r.RequestURI, "?")
	if !strings.HasPrefix(path, "/") { // the absolute form that proxies get, or a request made by hand
		return r.URL.EscapedPath()
	}
	return path
}

// PercentDecode undoes percent-encoding once. Sequences that are none stay as they are. In query strings, and only
// there, + means space.
func PercentDecode(text string, plusIsSpace bool) string {
	if !strings.Contains(text, "%") && (!plusIsSpace || !strings.Contains(text, "+")) {
		return text
	}
	decoded := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '+' && plusIsSpace:
			decoded = append(decoded, ' ')
		case c == '%' && i+2 < len(text) && hexDigit(text[i+1]) >= 0 && hexDigit(text[i+2]) >= 0:
			decoded = append(decoded, byte(hexDigit(text[i+1])<<4|hexDigit(text[i+2])))
			i += 2
		default:
			decoded = append(decoded, c)
		}
	}
	return string(decoded)
}

func hexDigit(c byte) int {
	switch {
	case c >= '0' && c <= '9':
		return int(c - '0')
	case c|0x20 >= 'a' && c|0x20 <= 'f':
		return int(c|0x20-'a') + 10
	}
	return -1
}

// ChangesState reports whether the method may have side effects. A GET is read-only only on a route that also serves
// HEAD.
func (r *Route) ChangesState(method string) bool {
	switch method {
	case http.MethodHead, http.MethodOptions:
		return false
	case http.MethodGet:
		return r.Methods[http.MethodHead] == nil
	}
	return true
}

// NeedsTenantClaim reports whether a route may expose tenant or cluster state. New routes do unless they opt out.
func (r *Route) NeedsTenantClaim() bool { return r != Unmatched && !r.Stub && !r.Probe && !r.Neutral }
