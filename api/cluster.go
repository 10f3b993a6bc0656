package api

import (
	"net/http"

	"waggle/api/jsonwire"
)

// showCluster is GET /api/v1/cluster.
func (s *Server) showCluster(x *exchange) {
	view := s.parts.Cluster.View()
	x.answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"self":`, view.Self)
		dst = appendField(dst, `,"clusterId":`, view.ClusterID)
		dst = appendList(dst, `,"members":`, view.Members, appendMember)
		dst = append(dst, `,"leader":`...)
		if view.Leader == nil {
			dst = append(dst, "null"...)
		} else {
			dst = appendField(dst, `{"name":`, view.Leader.Name)
			dst = appendCount(dst, `,"epoch":`, view.Leader.Epoch)
			dst = append(dst, '}')
		}
		dst = appendCount(dst, `,"registered":`, int64(view.Registered))
		if claims := s.parts.Auth.UncheckedClaims(); len(claims) > 0 {
			dst = appendStrings(dst, `,"uncheckedClaims":`, claims)
		}
		if s.parts.Auth.AcceptsKeys() {
			dst = append(dst, `,"apiKeys":true`...)
		}
		if s.parts.Auth.AcceptsTokens() {
			dst = appendField(dst, `,"tenantClaim":`, s.settings.TenantClaim)
		}
		if view.IgnoresAPIKeys {
			dst = append(dst, `,"ignoresApiKeys":true`...)
		}
		return append(s.appendSpool(dst), '}')
	})
}

func appendMember(dst []byte, m *Member) []byte {
	for _, field := range [...]struct{ before, text string }{
		{`{"name":`, m.Name},
		{`,"startId":`, m.StartID},
		{`,"state":`, m.State},
		{`,"version":`, m.Version},
		{`,"http":`, m.HTTP},
	} {
		dst = append(dst, field.before...)
		dst = jsonwire.AppendString(dst, field.text)
	}
	dst = appendCount(dst, `,"frames":{"min":`, int64(m.FrameMin))
	dst = appendCount(dst, `,"max":`, int64(m.FrameMax))
	dst = appendCount(dst, `},"schema":{"knows":`, int64(m.SchemaKnows))
	dst = appendCount(dst, `,"needs":`, int64(m.SchemaNeeds))
	dst = appendFlag(dst, `},"leader":`, m.Leader)
	dst = appendFlag(dst, `,"draining":`, m.Draining)
	if m.Kafka != "" {
		dst = jsonwire.AppendString(append(dst, `,"kafka":`...), m.Kafka)
	}
	return append(dst, '}')
}

// showSchema is GET /api/v1/cluster/schema. The JSON names are those of `waggle migrate status --output json`.
func (s *Server) showSchema(x *exchange) {
	query := parseQuery(x.r.URL.RawQuery)
	status, err := s.parts.Cluster.Schema(x.r.Context(), query.looseFlag("brief"))
	if err != nil {
		x.failBroker("schema not read", err)
		return
	}
	x.show(http.StatusOK, status, nil)
}

// showExchange is GET /internal/api/shared-state/stats and /internal/api/inter-instance/stats. sequence_rejections is 0:
// sequence numbers detect lost frames, and never cause a rejection.
func (s *Server) showExchange(x *exchange) {
	stats := s.parts.Cluster.Exchange()
	x.answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"server_id":`, s.settings.ServerID)
		if stats == nil {
			dst = append(dst, `,"enabled":false,"running":false,"reason":"no_peers","peer_count":0,"peers":[]`...)
			return s.appendSwitches(dst)
		}
		dst = appendCount(dst, `,"transport":"tcp-mesh","port":`, int64(stats.Port))
		dst = appendCount(dst, `,"peer_count":`, int64(len(stats.Peers)))
		dst = appendStrings(dst, `,"peers":`, stats.Peers)
		dst = appendCount(dst, `,"servers_alive":`, int64(stats.Alive))
		dst = appendCount(dst, `,"servers_dead":`, int64(stats.Dead))
		dst = appendCount(dst, `,"eph_members":`, s.ephemeralMembers())
		dst = appendCount(dst, `,"messages_sent":`, stats.Sent)
		dst = appendCount(dst, `,"messages_received":`, stats.Received)
		dst = appendCount(dst, `,"messages_dropped":`, stats.Dropped)
		dst = appendCount(dst, `,"signature_failures":`, stats.BadSignatures)
		dst = appendCount(dst, `,"handshake_failures":`, stats.BadHandshakes)
		dst = append(dst, `,"sequence_rejections":0,"enabled":true,"running":true`...)
		return s.appendSwitches(dst)
	})
}

// appendSwitches ends an answer with the switches of the cluster.
func (s *Server) appendSwitches(dst []byte) []byte {
	dst = appendFlag(dst, `,"maintenance_mode":`, s.spoolStatus().Maintenance)
	return append(appendFlag(dst, `,"pop_maintenance_mode":`, s.parts.Broker.PopsPaused()), '}')
}
