package connector

import (
	"strings"

	"waggle/internal/lib/secreturl"
)

// checkURL accepts an empty text, or a URL with the scheme or its secure form. No error quotes it.
func (d *decoder) checkURL(path, text, scheme string) {
	if text == "" {
		return
	}
	d.urls = append(d.urls, text)

	expected := "must be a URL that begins with " + scheme + ":// or " + scheme + "s://"
	u, err := secreturl.Parse(text)
	if err != nil {
		d.fail(path, "%s; %s", expected, secreturl.Escaping)
		return
	}
	d.require(u.Host != "" && strings.TrimSuffix(u.Scheme, "s") == scheme, path, expected)
}

// checkNATSServers divides the list as the NATS library does, whose own errors quote a server.
func (d *decoder) checkNATSServers(path, servers string) {
	d.urls = append(d.urls, servers)

	for server := range strings.SplitSeq(servers, ",") {
		server = strings.TrimSpace(server)
		if !strings.Contains(server, "://") {
			server = "nats://" + server
		}

		if _, err := secreturl.Parse(server); err != nil {
			d.fail(path, "must be NATS URLs, separated by commas; %s", secreturl.Escaping)
			return
		}
	}
}
