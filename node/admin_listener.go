package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// listenAdmin serves /debug/pprof for whoever runs the broker, on a listener of its own: what stands there tells secrets of other
// people's requests and costs processor time, so it never shares an address with clients.
func (n *Node) listenAdmin() error {
	if n.config.AdminListen == "" {
		return nil
	}
	listener, err := net.Listen("tcp", n.config.AdminListen)
	if err != nil {
		return &AddressError{Flag: "admin-listen", Address: n.config.AdminListen, Cause: err}
	}
	routes := n.config.Profiles
	if routes == nil {
		routes = basicProfiles()
	}
	server := &http.Server{Handler: n.guardAdmin(routes), ReadHeaderTimeout: 10 * time.Second}
	n.adminAddress = listener.Addr().String()
	n.parts.start("admin", func(context.Context) error {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			return err
		}
		return nil
	})
	n.parts.undo("admin", func(context.Context) error {
		err := server.Close()
		_ = listener.Close() // the server does not know it until Serve has begun
		return err
	})
	return nil
}
