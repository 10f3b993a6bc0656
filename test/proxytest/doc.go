// Package proxytest runs the proxy configurations of the manual, and a default Varnish, in front of a broker. It has
// only tests. A proxy that is not installed is skipped; `make test-proxies` installs all of them.
package proxytest
