package bench

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/lib/secreturl"
)

// target is where a load sends its requests, and as whom.
type target struct {
	// address is what a socket connects to.
	address string
	// tls is set for https.
	tls *tls.Config
	// header takes the place of hostLine in each request; nil leaves that, which every broker by itself is content with.
	header []byte
	// dialTimeout bounds connecting and the TLS handshake together.
	dialTimeout time.Duration
}

// hostLine is the Host header of prebuilt requests. An IP address passes any --allowed-hosts list.
const hostLine = "Host: 127.0.0.1\r\n"

// newTarget is a broker for whoever has the token and the tenant, both of which may be empty.
func newTarget(b Broker, token, tenant string) (target, error) {
	parsed, err := secreturl.Parse(b.HTTP)
	if err != nil {
		return target{}, fmt.Errorf("parse broker url: %w", err)
	}
	ports := map[string]string{"http": "80", "https": "443"}
	hasUser := strings.Contains(b.HTTP, "@") // also one whose password has ended early
	if ports[parsed.Scheme] == "" || parsed.Host == "" || hasUser || strings.Trim(parsed.Path, "/") != "" {
		return target{}, errors.New("the load generator requires broker URLs with http or https and a host, " +
			"without a user or path")
	}
	if strings.ContainsAny(token+tenant, "\r\n") {
		return target{}, errors.New("token and tenant must not contain line breaks")
	}
	t := target{address: net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), ports[parsed.Scheme]))}
	t.dialTimeout = dialTimeout
	if parsed.Scheme == "https" {
		t.tls = &tls.Config{ServerName: parsed.Hostname(), MinVersion: tls.VersionTLS12}
	}
	if t.tls == nil && token == "" && tenant == "" {
		return t, nil
	}
	t.header = []byte("Host: " + parsed.Host + "\r\n")
	if token != "" {
		t.header = append(t.header, "Authorization: Bearer "+token+"\r\n"...)
	}
	if tenant != "" {
		t.header = append(t.header, client.TenantHeader+": "+tenant+"\r\n"...)
	}
	return t, nil
}

func (t target) dial(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{Timeout: t.dialTimeout}
	if t.tls == nil {
		return dialer.DialContext(ctx, "tcp", t.address)
	}
	return (&tls.Dialer{NetDialer: &dialer, Config: t.tls}).DialContext(ctx, "tcp", t.address)
}

// appendRequest appends a request that is ready but for what this target wants to be told.
func (t target) appendRequest(dst, request []byte) []byte {
	at := bytes.Index(request, []byte(hostLine))
	dst = append(append(dst, request[:at]...), t.header...)
	return append(dst, request[at+len(hostLine):]...)
}
