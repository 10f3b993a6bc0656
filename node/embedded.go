package node

import (
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/inprocess"
	"waggle/broker"
	"waggle/client"
)

// Handler serves the HTTP API of a started node. Without authentication, it needs Config.AllowAnonymous for the same
// requests as a listener does.
func (n *Node) Handler() http.Handler {
	if n.config.refusesAnonymous() {
		return http.HandlerFunc(n.serveMounted)
	}
	return n.startup
}

// Client returns a client of a started node for the default tenant. It calls the node in process and needs no token.
func (n *Node) Client() *client.Client { return n.clientOf(broker.DefaultTenant) }

func (n *Node) clientOf(tenant uuid.UUID) *client.Client {
	plane, _ := n.dataPlane()
	stopped := func() error {
		if !n.stopped.Load() {
			return nil
		}
		if refusal := n.db.ClusterError(); refusal != nil {
			return fmt.Errorf("%w: %w", client.ErrClosed, refusal)
		}
		return client.ErrClosed
	}
	c, _ := client.New(client.Config{ // only an invalid URL fails
		URLs: []string{"http://embedded"}, HTTP: &http.Client{Transport: inprocess.Transport{Handler: n.api.Trusted(tenant), Stopped: stopped}},
		Direct: inprocess.Direct{Broker: plane, Tenant: tenant, MaxBytes: n.config.MaxBodyBytes, Stopped: stopped},
	})
	return c
}
