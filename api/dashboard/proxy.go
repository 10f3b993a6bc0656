package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// maxShownHeader is how many characters of a header or a path a refusal repeats.
const maxShownHeader = 300

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// withBrowsersHost undoes a proxy's change to the Host header, if the proxy reports the address that Origin names.
//
// Over plain HTTP a browser sends no Sec-Fetch-Site, so a form is accepted only if Origin and Host agree. A page of
// another origin cannot set the X-Forwarded headers: that takes a CORS preflight, which the dashboard never grants.
// A page with a rebound name can set them, but not Origin, so it is the page's name that --allowed-hosts then checks.
func withBrowsersHost(r *http.Request) *http.Request {
	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return r
	}

	defaultPort := defaultPorts[origin.Scheme]
	reported := &url.URL{Host: cmp.Or(lastValue(r, "X-Forwarded-Host"), r.Host)}
	port := cmp.Or(reported.Port(), lastValue(r, "X-Forwarded-Port"), defaultPort)
	if !strings.EqualFold(reported.Hostname(), origin.Hostname()) || port != cmp.Or(origin.Port(), defaultPort) {
		return r
	}

	restored := *r
	restored.Host = origin.Host
	return &restored
}

// lastValue returns the entry of a list header that the nearest proxy added.
func lastValue(r *http.Request, header string) string {
	list := strings.Join(r.Header.Values(header), ",")
	return strings.TrimSpace(list[strings.LastIndex(list, ",")+1:])
}

// crossOriginPage explains why a form was refused. It never suggests trusting the sender, which may be hostile.
func crossOriginPage(r *http.Request) *page {
	p := &page{Title: "The form was refused", Subtitle: "Nothing was changed", final: true}
	p.Buttons = []cell{link("Open the dashboard", href(""))}

	received := p.section("What the broker received", "Header", "Value")
	received.add(text("Host"), text(shorten(r.Host, maxShownHeader)))
	for _, name := range []string{"Origin", "Sec-Fetch-Site", "X-Forwarded-Host", "X-Forwarded-Port"} {
		value := cmp.Or(strings.Join(r.Header.Values(name), ", "), "(not sent)")
		received.add(text(name), text(shorten(value, maxShownHeader)))
	}

	if r.Header.Get("Sec-Fetch-Site") != "" {
		p.Error = "The Sec-Fetch-Site header says that a page of another origin sent this form. " +
			"Use the dashboard's own form."
		return p
	}

	origin, err := url.Parse(r.Header.Get("Origin"))
	if err != nil || origin.Host == "" {
		p.Error = "The Origin header does not name the page that sent this form. Use the dashboard's own form, " +
			"outside any frame, and let the proxy pass the Origin header unchanged."
		return p
	}

	differ := "name different hosts"
	if strings.EqualFold(origin.Hostname(), (&url.URL{Host: r.Host}).Hostname()) {
		differ = "have different ports"
	}
	p.Error = "The Origin and Host headers " + differ + ", so this form may come from another site. " +
		"If Origin is the address at which you opened the dashboard, a proxy has changed Host."

	fix := p.section("Make the proxy pass the browser's Host header, or serve HTTPS", "Proxy", "Configuration")
	fix.addSetting("nginx", "proxy_set_header Host $http_host;")
	fix.addSetting("Apache", "ProxyPreserveHost On")
	fix.addSetting("HAProxy", "Remove: http-request set-header Host …")
	fix.addSetting("Caddy", "Remove: header_up Host …")
	fix.addSetting("Traefik", "passHostHeader: true")
	return p
}

func (s *section) addSetting(proxy, setting string) {
	s.add(text(proxy), cell{Text: setting, Class: "mono"})
}

// hostRefusal names the host that the API has refused. Behind a proxy, it may not be the one that the user typed.
func hostRefusal(host string) string {
	name := shorten((&url.URL{Host: host}).Hostname(), maxShownHeader)
	return "The request is for the host " + name + ", which is not in the broker's --allowed-hosts " +
		"(WAGGLE_ALLOWED_HOSTS). If that is your name for the broker, add it. If a proxy has replaced the Host " +
		"header, make it pass the browser's; in nginx: proxy_set_header Host $http_host;"
}

// apiRoots are the paths below which the API has routes with names that users choose, such as "ui".
var apiRoots = []string{"/api/", "/streams/", "/inbox/", "/internal/"}

// unstrippedPrefix splits a browser's request for PREFIX/ui/NAME. The prefix is empty for any other request.
// Pages are not served there, because that would bypass a proxy's access rules for /ui/.
func unstrippedPrefix(r *http.Request) (prefix, name string) {
	path := r.URL.Path
	inAPI := slices.ContainsFunc(apiRoots, func(root string) bool { return strings.HasPrefix(path, root) })
	if inAPI || r.Method != http.MethodGet {
		return "", ""
	}

	prefix, name, found := strings.Cut(path, "/ui/")
	if !found {
		return "", ""
	}
	return prefix, name
}

// prefixPage explains how to strip a path prefix.
func prefixPage(prefix string) *page {
	p := &page{Title: "The proxy must strip the path prefix", final: true}
	prefix = shorten(prefix, maxShownHeader)
	p.Error = fmt.Sprintf("The broker received a path that begins with %s/ui/, but the dashboard is at /ui/.", prefix)

	// The path is the sender's text, so the settings, which readers copy, contain none of it.
	fix := p.section("For the prefix /waggle; the final slashes matter", "Proxy", "Configuration")
	fix.addSetting("nginx", "location /waggle/ { if ($request_uri !~ ^/waggle(?<waggle_uri>/.*)) { return 400; } "+
		"proxy_pass http://BROKER$waggle_uri; }")
	fix.addSetting("Apache", "ProxyPass /waggle/ http://BROKER/ nocanon")
	fix.addSetting("Apache, also", "AllowEncodedSlashes NoDecode")
	fix.addSetting("HAProxy", `http-request replace-path ^/waggle/(.*) /\1`)
	fix.addSetting("Caddy", "handle /waggle/* { uri path_regexp ^/waggle/ / … }")
	fix.addSetting("Traefik", "replacePathRegex: {regex: ^/waggle/, replacement: /}")
	fix.addSetting("Traefik, also", "--entryPoints.NAME.http.sanitizePath=false")
	return p
}
