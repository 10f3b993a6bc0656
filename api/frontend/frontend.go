// Package frontend is the contract between a broker's node and the listeners of other protocols.
//
// The node owns the socket, the certificate, the token verifier and the order of startup and shutdown. The command
// line supplies the protocol as a Start function or an SQS value, so applications that embed a broker do not link
// it.
package frontend

import (
	"context"
	"crypto/tls"
	"net"

	"waggle/api/auth"
	"waggle/feature"
	"waggle/feature/kafkanode"
	"waggle/feature/timer"
	"waggle/internal/lib/browser"
	"waggle/internal/lib/fairshare"
)

// Host is what a node gives to a front end.
type Host struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// Gate shares the broker between tenants and credentials. It may be nil.
	Gate *fairshare.Gate
	// Timers stores delayed messages.
	Timers *timer.Service
	// ClusterID identifies the installation.
	ClusterID string
	// Verifier checks tokens. It is nil if authentication is off.
	Verifier *auth.Verifier
	// TenantClaim reports whether tokens select the tenant.
	TenantClaim bool
	// BudgetBytes is the size of each memory budget for requests or responses. Zero selects the default.
	BudgetBytes int
	// TLS serves the broker's current certificate. It is nil without --tls-cert.
	TLS *tls.Config
	// Address is the advertised host and port of the listener. Only Kafka has it and the functions below.
	Address string
	// Peers returns the brokers that clients are sent to, or this one if there are none. It does not block.
	Peers func() []kafkanode.Node
	// Listed returns Peers and the brokers that have just started or stopped. It does not block.
	Listed func() []kafkanode.Node
}

// Start serves a protocol on a plain TCP listener, which the Server then owns.
type Start func(host Host, listener net.Listener) Server

// SQS is the SQS protocol.
type SQS interface {
	// CheckKeys reports what is wrong with a file of access keys.
	CheckKeys(path string) error
	// Start serves the protocol on a plain TCP listener, which the Server then owns. It fails only if the keys file
	// cannot be used, and then leaves the listener open.
	Start(host Host, settings SQSSettings, listener net.Listener) (Server, error)
}

// SQSSettings are the validated settings of the SQS listener.
type SQSSettings struct {
	// Advertise is the base of queue URLs, without a trailing slash. If it is empty, each request supplies the base.
	Advertise string
	// Region appears in ARNs.
	Region string
	// KeysFile is the path of the access keys; empty for none.
	KeysFile string
	// Origins lists the web origins that may send requests.
	Origins browser.Origins
	// Hosts lists the allowed values of the Host header.
	Hosts browser.Hosts
}

// Server is a running front end.
type Server interface {
	// Drain stops accepting connections and requests, and ends long polls. It does not wait.
	Drain()
	// Shutdown drains and waits for started requests. When ctx ends, it cancels them and returns an error.
	Shutdown(ctx context.Context) error
}
