package cli

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"

	"waggle/cli/internal/show"
	"waggle/client"
)

// HealthCmd asks each broker on its own.
type HealthCmd struct {
	Connection
	Ready bool `env:"-" help:"Check only whether the local broker is ready for traffic. Intended for container health checks."`
	// The settings of serve that say where that broker listens.
	Listen   string `hidden:""`
	Port     string `env:"PORT" hidden:""`
	BindAddr string `env:"QUEEN_BIND_ADDR" hidden:""`
	TLSCert  string `name:"tls-cert" hidden:""`
	Output
}

// Run implements the command; it fails unless every broker is healthy, or the one of this machine ready.
func (c *HealthCmd) Run(ctx context.Context, s *Session) error {
	if c.Ready {
		return c.ready(ctx)
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	type line struct {
		client.Health
		Error string `json:"error,omitempty"`
	}
	var lines []line
	rows := [][]string{{"URL", "STATUS", "DATABASE", "VERSION", "ERROR"}}
	healthy := true
	for _, h := range cl.Admin().Health(ctx) {
		l := line{Health: h}
		if h.Err != nil {
			healthy = false
			l.Error = h.Err.Error()
		}
		if l.Status == "" {
			l.Status = "unreachable"
		}
		lines = append(lines, l)
		rows = append(rows, []string{
			l.URL, l.Status, show.OrDash(l.Database), show.OrDash(l.Version), show.OrDash(l.Error),
		})
	}
	if err := c.print(s.Stdout, lines, func(w io.Writer) { table(w, rows) }); err != nil {
		return err
	}
	if !healthy {
		return Fail(ExitFailed, nil)
	}
	return nil
}

// ready asks the broker of this machine. Its certificate is good for other names than this address, and nothing secret is sent: it is not
// looked at.
func (c *HealthCmd) ready(ctx context.Context) error {
	scheme := "http://"
	if c.TLSCert != "" {
		scheme = "https://"
	}
	address := scheme + localAddress(listenAddress(c.Listen, c.BindAddr, c.Port))
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	cl, err := client.New(client.Config{
		URLs: []string{address}, HTTP: &http.Client{Transport: transport}, NoDiscovery: true,
	})
	if err != nil {
		return Fail(ExitUsage, fmt.Errorf("--listen: %w", err))
	}
	return cl.Admin().Ready(ctx)
}

// localAddress is where a broker that listens on address is reached from its own machine.
func localAddress(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address // the client says what is wrong with it
	}
	if ip := net.ParseIP(host); host == "" || ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, port)
}
