package api

import (
	"encoding/json"
	"net/http"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/api/jsonwire"
)

// clusterHandlers describes the cluster and steers its leader.
type clusterHandlers struct {
	cluster     Cluster
	spool       Spool
	auth        *auth.Verifier
	tenantClaim string
}

// showCluster is GET /api/v1/cluster.
func (s *clusterHandlers) showCluster(x *web.Exchange) {
	view := s.cluster.View()
	x.Answer(http.StatusOK, func(dst []byte) []byte {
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
		if claims := s.auth.UncheckedClaims(); len(claims) > 0 {
			dst = appendStrings(dst, `,"uncheckedClaims":`, claims)
		}
		if s.auth.AcceptsKeys() {
			dst = append(dst, `,"apiKeys":true`...)
		}
		if s.auth.AcceptsTokens() {
			dst = appendField(dst, `,"tenantClaim":`, s.tenantClaim)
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
func (s *clusterHandlers) showSchema(x *web.Exchange) {
	query := parseQuery(x.R.URL.RawQuery)
	status, err := s.cluster.Schema(x.Context(), query.looseFlag("brief"))
	if err != nil {
		x.FailBroker("schema not read", err)
		return
	}
	x.Show(http.StatusOK, status, nil)
}

// appendSpool adds the "spool" field to an open object, if there is a spool. File names and reasons are left to
// showSpool.
func (s *clusterHandlers) appendSpool(dst []byte) []byte {
	if s.spool == nil {
		return dst
	}
	status := s.spool.Status()
	status.Kept = nil
	encoded, _ := json.Marshal(status) // only numbers and booleans
	return append(append(dst, `,"spool":`...), encoded...)
}
