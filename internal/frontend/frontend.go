// Package frontend is the contract between a broker's node and the listeners of other protocols.
//
// The node owns the socket, the certificate, the token verifier and the order of startup and shutdown. The command
// line supplies the protocol as a Start function, so applications that embed a broker do not link it.
package frontend

import (
	"context"
	"crypto/tls"
	"net"

	"waggle/api/auth"
	"waggle/internal/feature"
)

// Host is what a node gives to a front end.
type Host struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// ClusterID identifies the installation.
	ClusterID string
	// Verifier checks tokens. It is nil if authentication is off.
	Verifier *auth.Verifier
	// TenantClaim reports whether tokens select the tenant.
	TenantClaim bool
	// TLS serves the broker's current certificate. It is nil without --tls-cert.
	TLS *tls.Config
	// Address is the advertised host and port of the listener.
	Address string
	// Peers returns the advertised addresses of the brokers that serve the protocol and are not draining, this one
	// included. It does not block.
	Peers func() []string
}

// Start serves a protocol on a plain TCP listener, which the Server then owns.
type Start func(host Host, listener net.Listener) Server

// Server is a running front end.
type Server interface {
	// Drain stops accepting connections and requests, and ends long polls. It does not wait.
	Drain()
	// Shutdown drains and waits for started requests. When ctx ends, it cancels them and returns an error.
	Shutdown(ctx context.Context) error
}
