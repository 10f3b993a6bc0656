package api

import (
	"net/http"

	"waggle/api/internal/web"
	"waggle/feature/discovery"
	"waggle/internal/domain/discoverywire"
)

// discoveryHandlers tells clients of the other brokers.
type discoveryHandlers struct {
	discovery *discovery.Service
}

// discoveryRoutes are scoped, because the clients of every tenant need the addresses.
func (s *discoveryHandlers) discoveryRoutes() []*web.Route {
	methods := map[string]web.Handler{http.MethodGet: s.listBrokers, http.MethodHead: s.listBrokers}
	return []*web.Route{{Pattern: discoverywire.BrokersPath, Scoped: true, Methods: methods}}
}

// listBrokers is GET /api/v1/brokers.
func (s *discoveryHandlers) listBrokers(x *web.Exchange) {
	list := s.discovery.List(x.R)
	if list == nil {
		web.NoSuchRoute(x)
		return
	}
	x.Marshal(list, nil)
}
