package pgconnect

import (
	"crypto/tls"
	"net"
	"strings"
	"syscall"
	"time"
)

func (o *options) applyTCP() {
	dialer := &net.Dialer{KeepAliveConfig: net.KeepAliveConfig{
		Enable:   o.number("keepalives", 1) != 0,
		Idle:     time.Duration(o.number("keepalives_idle", 0)) * time.Second,
		Interval: time.Duration(o.number("keepalives_interval", 0)) * time.Second,
		Count:    o.number("keepalives_count", 0),
	}}
	if !dialer.KeepAliveConfig.Enable {
		dialer.KeepAlive = -1
	}
	if timeout := o.number("tcp_user_timeout", 0); timeout > 0 {
		dialer.Control = func(network, _ string, raw syscall.RawConn) error {
			if network == "unix" {
				return nil
			}
			return SetUserTimeout(raw, time.Duration(timeout)*time.Millisecond)
		}
	}
	o.config.DialFunc = dialer.DialContext
}

var tlsVersions = map[string]uint16{
	"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
}

func (o *options) tlsVersion(keyword string) uint16 {
	version, known := tlsVersions[strings.ToLower(o.take(keyword))]
	if !known {
		o.refuse(keyword, "must be one of TLSv1, TLSv1.1, TLSv1.2, TLSv1.3")
	}
	return version
}

func (o *options) applyTLSVersions() {
	lowest, highest := o.tlsVersion("ssl_min_protocol_version"), o.tlsVersion("ssl_max_protocol_version")
	if lowest == 0 {
		lowest = tls.VersionTLS12
	}
	if highest != 0 && highest < lowest {
		o.refuse("ssl_max_protocol_version", "must not be below ssl_min_protocol_version, which defaults to TLSv1.2")
	}
	for _, attempt := range o.attempts() {
		if attempt.TLSConfig != nil {
			attempt.TLSConfig.MinVersion, attempt.TLSConfig.MaxVersion = lowest, highest
		}
	}
}
