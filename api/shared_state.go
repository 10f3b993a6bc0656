package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/ephemeral"
)

// sharedStateHandlers serves Queen's routes about what brokers tell each other.
type sharedStateHandlers struct {
	broker    *broker.Broker
	cluster   Cluster
	spool     Spool
	ephemeral *ephemeral.Service
	serverID  string
}

// showExchange is GET /internal/api/shared-state/stats and /internal/api/inter-instance/stats. sequence_rejections is
// 0: sequence numbers detect lost frames, and never cause a rejection.
func (s *sharedStateHandlers) showExchange(x *web.Exchange) {
	stats := s.cluster.Exchange()
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"server_id":`, s.serverID)
		if stats == nil {
			dst = append(dst, `,"enabled":false,"running":false,"reason":"no_peers","peer_count":0,"peers":[]`...)
			return s.appendSwitches(dst)
		}
		dst = appendCount(dst, `,"transport":"tcp-mesh","port":`, int64(stats.Port))
		dst = appendCount(dst, `,"peer_count":`, int64(len(stats.Peers)))
		dst = appendStrings(dst, `,"peers":`, stats.Peers)
		dst = appendCount(dst, `,"servers_alive":`, int64(stats.Alive))
		dst = appendCount(dst, `,"servers_dead":`, int64(stats.Dead))
		dst = appendCount(dst, `,"eph_members":`, int64(len(s.ephemeral.Cluster.Members())))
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
func (s *sharedStateHandlers) appendSwitches(dst []byte) []byte {
	dst = appendFlag(dst, `,"maintenance_mode":`, spoolStatus(s.spool).Maintenance)
	return append(appendFlag(dst, `,"pop_maintenance_mode":`, s.broker.PopsPaused()), '}')
}

// showSharedState is GET /api/v1/system/shared-state: what the compatible broker's replicas share in memory lies in
// the database here.
func (s *sharedStateHandlers) showSharedState(x *web.Exchange) {
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		return s.appendSwitches(append(dst, `{"enabled":false,"reason":"single_node_segments_broker"`...))
	})
}

// notify is POST /internal/api/notify: a hint from outside that a queue has something.
func (s *sharedStateHandlers) notify(x *web.Exchange) {
	hint, ok := parseBody(x, readHint)
	if !ok {
		return
	}
	s.broker.HandleWake(nil, hint.queue, hint.partition)
	x.JSON(http.StatusOK, []byte(`{"status":"ok"}`))
}

// wakeHint names a queue, and a partition unless that is empty.
type wakeHint struct{ queue, partition string }

func readHint(data []byte) (wakeHint, error) {
	fields, err := readObject(data)
	if err != nil {
		return wakeHint{}, badBody(err)
	}
	queue, ok := fields["queue"].(string)
	if !ok {
		return wakeHint{}, errors.New("queue is required and must be a string")
	}
	if err := checkName("queue", queue); err != nil {
		return wakeHint{}, err
	}

	partition, err := optionalText(fields, "partition")
	if partition == nil {
		return wakeHint{queue: queue}, err
	}
	return wakeHint{queue, *partition}, err
}
