package api

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/pushitem"
	"waggle/internal/domain/compact"
	"waggle/internal/domain/payload"
)

var (
	contentCompact   = []string{compact.MediaType}
	contentCompactV2 = []string{compact.MediaTypeV2}
	contentCompactV3 = []string{compact.MediaTypeV3}
)

func acceptsCompact(x *web.Exchange) bool {
	return strings.HasPrefix(x.R.Header.Get("Accept"), compact.MediaType)
}

// acceptsCompactPop reports whether the client reads a version of the encoding that can express the response.
func acceptsCompactPop(x *web.Exchange, answer *broker.PopAnswer, ackResults []byte) bool {
	if !acceptsCompact(x) {
		return false
	}
	return !needsCompactV2(answer, ackResults) || acceptsCompactV2(x)
}

func acceptsCompactV2(x *web.Exchange) bool {
	return strings.Contains(x.R.Header.Get("Accept"), compact.MediaTypeV2)
}

// usesCompactV3 reports whether the response has uncounted attempts, and the client can read them.
func usesCompactV3(x *web.Exchange, answer *broker.PopAnswer) bool {
	hasUncounted := slices.ContainsFunc(answer.Parts, func(part broker.PopPart) bool { return len(part.Uncounted) > 0 })
	return hasUncounted && strings.Contains(x.R.Header.Get("Accept"), compact.MediaTypeV3)
}

func hasWire(answer *broker.PopAnswer) bool {
	for i := range answer.Parts {
		messages := answer.Parts[i].Messages
		for k := range messages {
			if messages[k].Metadata.HasWire() {
				return true
			}
		}
	}
	return false
}

func needsCompactV2(answer *broker.PopAnswer, ackResults []byte) bool {
	return answer.Delivery != "" || ackResults != nil
}

// checkBroker lets a producer stay with the process that has spooled its messages, even behind a load balancer.
func (s *pushHandlers) checkBroker(x *web.Exchange) bool {
	if wanted := x.R.Header.Get(compact.IfBrokerHeader); wanted != "" && wanted != s.instance[0] {
		x.Fail(http.StatusMisdirectedRequest, "this is not the broker named in "+compact.IfBrokerHeader+
			"; nothing was stored", "other_broker")
		return false
	}
	x.W.Header()[compact.BrokerHeader] = s.instance
	return true
}

// writeCompactPush returns false if the response has to be JSON.
func writeCompactPush(x *web.Exchange, results []broker.PushResult) bool {
	if !acceptsCompact(x) ||
		slices.ContainsFunc(results, func(r broker.PushResult) bool { return r.Status == broker.Failed }) {
		return false
	}
	b := web.TakeBuffer()
	defer b.Release()
	for i := range results {
		b.Data = append(compact.AppendField(b.Data, string(results[i].Status)), results[i].MessageID[:]...)
	}
	x.Begin(http.StatusCreated, contentCompact, len(b.Data))
	_ = x.Write(b.Data)
	return true
}

// writeCompactPop sends large responses in pieces, like writePop.
func writeCompactPop(x *web.Exchange, answer *broker.PopAnswer, ackResults []byte) {
	b, count := web.TakeBuffer(), 0
	defer b.Release()
	for i := range answer.Parts {
		count += len(answer.Parts[i].Messages)
	}

	dst, content := b.Data, contentCompact
	isV2 := needsCompactV2(answer, ackResults) || acceptsCompactV2(x) && hasWire(answer)
	if isV2 {
		content = contentCompactV2
		dst = compact.AppendField(dst, ackResults)
		dst = compact.AppendField(dst, string(answer.Delivery))
	}
	isV3 := isV2 && usesCompactV3(x, answer)
	if isV3 {
		content = contentCompactV3
	}
	dst = append(dst, answer.Lease[:]...)
	dst = compact.AppendField(dst, cmp.Or(answer.Group, broker.QueueMode))
	dst = compact.AppendNumber(dst, count)

	flush := func(length int) error {
		if x.Status == 0 {
			x.Begin(http.StatusOK, content, length)
		}
		b.Data, dst = dst, dst[:0]
		return x.Write(b.Data)
	}
	for i := range answer.Parts {
		part := &answer.Parts[i]
		dst = append(compact.AppendField(compact.AppendField(dst, part.Queue), part.Partition), part.PartitionID[:]...)
		dst = compact.AppendNumber(dst, len(part.Messages))
		for k := range part.Messages {
			if len(dst) > popPiece && flush(-1) != nil {
				return
			}
			if answer.Delivery != "" {
				dst = compact.AppendNumber(dst, part.Offsets[k])
			}
			dst = appendCompactMessage(dst, &part.Messages[k], part.AttemptOf(k))
			dst = appendCompactPayload(dst, &part.Messages[k], answer.Delivery, isV2)
			if isV3 {
				dst = compact.AppendNumber(dst, part.Uncounted[k])
			}
		}
	}
	_ = flush(len(dst))
}

func appendCompactMessage(dst []byte, m *broker.Message, attempt int) []byte {
	trace := ""
	if m.TraceID != uuid.Nil {
		trace = m.TraceID.String()
	}
	dst = compact.AppendField(compact.AppendField(compact.AppendField(append(dst, m.ID[:]...), m.TransactionID), trace), m.ProducerSub)
	dst = compact.AppendNumber(compact.AppendNumber(compact.AppendNumber(dst, m.CreatedAt.UnixMicro()), attempt), m.Metadata.SchemaVersion())
	key, _ := m.Metadata.Key()
	dst = compact.AppendField(dst, key)
	for name, value := range m.Metadata.Headers() {
		dst = compact.AppendField(compact.AppendField(append(dst, 1), name), value)
	}
	return append(dst, 0)
}

// appendCompactPayload gives version 1, whose readers expect JSON, the JSON form of the payload.
func appendCompactPayload(dst []byte, m *broker.Message, delivery broker.Delivery, isV2 bool) []byte {
	if !isV2 {
		return compact.AppendField(dst, payload.JSON(m.Metadata.Encoding(), m.Payload))
	}

	wire := pushitem.WireOf(m.Metadata)
	if delivery == broker.PerKey && pushitem.HasEmptyKey(m.Metadata) {
		wire.Key = []byte{}
	}

	dst = compact.AppendWire(dst, &wire)
	return compact.AppendField(dst, m.Payload)
}
