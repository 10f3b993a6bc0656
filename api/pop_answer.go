package api

import (
	"net/http"
	"strconv"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// popPiece is how much of a pop's answer is gathered before it is sent. An answer that fits goes out in one write
// with its length; a larger one goes out in chunks, so that an answer is never in memory twice.
const popPiece = 512 << 10

// pausedPop is what a conflating pop gets while pops are paused.
const pausedPop = `{"messages":[],"paused":true,"conflation":true}`

// writePop answers with messages. JSON payloads are copied as is. ackResults is the JSON array of the request's ack
// results, or nil for a plain pop.
func writePop(x *web.Exchange, request *broker.PopRequest, answer *broker.PopAnswer, ackResults []byte) {
	b := web.TakeBuffer()
	defer b.Release()

	dst := b.Data
	if ackResults != nil {
		dst = appendAckPopHead(dst, ackResults)
	}
	dst = appendPopHead(dst, request, answer)
	tail := appendMessageTail(make([]byte, 0, 256), answer)
	first, begun := true, false
	for i := range answer.Parts {
		part := &answer.Parts[i]
		place := appendMessagePlace(make([]byte, 0, 512), part)
		place = append(place, tail...)
		for j := range part.Messages {
			message := &part.Messages[j]
			if len(dst)+len(message.Payload)+len(message.Metadata) > popPiece && !first {
				if !begun {
					x.Begin(http.StatusOK, web.ContentJSON, -1)
					begun = true
				}
				if x.Write(dst) != nil {
					return
				}
				dst = dst[:0]
			}
			if !first {
				dst = append(dst, ',')
			}
			first = false
			dst = appendMessage(dst, message)
			if part.Offsets != nil {
				dst = appendCount(dst, `,"offset":`, part.Offsets[j])
			}
			dst = append(dst, place...)
			attempt := part.AttemptOf(j)
			if request.AutoAck && x.StrictQueen() {
				attempt = 1
			}
			dst = append(strconv.AppendInt(dst, int64(attempt), 10), '}')
		}
	}
	dst = appendPopEnd(dst, answer)
	if ackResults != nil {
		dst = append(dst, '}')
	}
	b.Data = dst
	if !begun {
		x.JSON(http.StatusOK, dst)
		return
	}
	_ = x.Write(dst)
}

func appendPopHead(dst []byte, request *broker.PopRequest, answer *broker.PopAnswer) []byte {
	queue := request.Queue
	if request.Discovery {
		queue = ""
	}
	dst = appendField(dst, `{"success":true,"queue":`, queue)
	if len(answer.Parts) > 0 {
		dst = appendField(dst, `,"partition":`, answer.Parts[0].Partition)
		dst = appendID(dst, `,"partitionId":`, answer.Parts[0].PartitionID)
	} else { // of a conflating group
		dst = append(dst, `,"partition":"","partitionId":""`...)
	}
	dst = append(dst, `,"leaseId":`...)
	dst = appendLease(dst, answer)
	dst = append(dst, `,"consumerGroup":`...)
	dst = appendGroup(dst, answer)
	dst = appendNonEmpty(dst, `,"delivery":`, string(deliveryEcho(request, answer)))
	dst = appendCount(dst, `,"partitionsClaimed":`, int64(len(answer.Parts)))
	return append(dst, `,"messages":[`...)
}

// deliveryEcho is the mode that the broker has applied. Partition delivery is echoed only if the request names it.
func deliveryEcho(request *broker.PopRequest, answer *broker.PopAnswer) broker.Delivery {
	if answer.Delivery == "" && request.Delivery == broker.PerPartition {
		return broker.PerPartition
	}
	return answer.Delivery
}

// appendPopEnd closes the list of messages; the keys after it are there only in the modes that they tell of.
func appendPopEnd(dst []byte, answer *broker.PopAnswer) []byte {
	dst = append(dst, ']')
	if answer.Conflation {
		dst = append(dst, `,"conflation":true`...)
	}
	if answer.ConflationConflict {
		dst = append(dst, `,"conflationConflict":true`...)
	}
	if choice := answer.Autopilot; choice != nil {
		dst = appendCount(dst, `,"autopilot":{"partitions":`, int64(choice.Partitions))
		dst = appendCount(dst, `,"batch":`, int64(choice.Batch))
		dst = appendCount(dst, `,"waitMs":`, choice.FillWait.Milliseconds())
		dst = append(dst, '}')
	}
	return append(dst, '}')
}

// appendMessage appends what differs from message to message; the rest is the same for all messages of a partition.
func appendMessage(dst []byte, message *broker.Message) []byte {
	dst = appendID(dst, `{"id":`, message.ID)
	dst = appendField(dst, `,"transactionId":`, message.TransactionID)
	dst = append(dst, `,"traceId":`...)
	if message.TraceID == uuid.Nil {
		dst = append(dst, "null"...)
	} else {
		dst = jsonwire.AppendUUID(dst, message.TraceID)
	}
	dst = append(dst, `,"data":`...)
	dst = appendData(dst, message.Metadata, message.Payload)
	dst = appendMetadata(dst, message.Metadata)
	dst = appendOptional(dst, `,"producerSub":`, message.ProducerSub)
	dst = append(dst, `,"createdAt":`...)
	return jsonwire.AppendMicros(dst, message.CreatedAt)
}

func appendMessagePlace(dst []byte, part *broker.PopPart) []byte {
	dst = appendID(dst, `,"partitionId":`, part.PartitionID)
	return appendField(dst, `,"partition":`, part.Partition)
}

func appendMessageTail(dst []byte, answer *broker.PopAnswer) []byte {
	dst = append(dst, `,"leaseId":`...)
	dst = appendLease(dst, answer)
	dst = append(dst, `,"consumerGroup":`...)
	dst = appendGroup(dst, answer)
	return append(dst, `,"deliveryAttempt":`...)
}

// appendLease appends the lease id, "" for an answer that needs no ack.
func appendLease(dst []byte, answer *broker.PopAnswer) []byte {
	if answer.Lease == uuid.Nil {
		return append(dst, `""`...)
	}
	return jsonwire.AppendUUID(dst, answer.Lease)
}

func appendGroup(dst []byte, answer *broker.PopAnswer) []byte {
	if answer.Group == "" {
		return jsonwire.AppendString(dst, broker.QueueMode)
	}
	return jsonwire.AppendString(dst, answer.Group)
}

// appendOptional appends null for an empty text.
func appendOptional(dst []byte, before, text string) []byte {
	dst = append(dst, before...)
	if text == "" {
		return append(dst, "null"...)
	}
	return jsonwire.AppendString(dst, text)
}
