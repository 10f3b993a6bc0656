package api

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature/admin"
)

const (
	defaultMessages = 200
	// messagesSince is how far back a list goes that does not say.
	messagesSince = time.Hour
)

// messageHandlers finds and shows stored messages.
type messageHandlers struct {
	broker *broker.Broker
	reader *admin.Reader
	turns  web.Turns
}

// listMessages is GET /api/v1/messages: newest first. total is how many there are on this page, as the contract has it.
func (s *messageHandlers) listMessages(x *web.Exchange) {
	filter, err := readMessageFilter(parseQuery(x.R.URL.RawQuery), time.Now())
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	page, err := s.reader.Messages(x.Context(), x.Tenant, filter)
	if err != nil {
		x.FailBroker("list messages failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendList(dst, `{"messages":`, page.Messages, appendListedMessage)
		dst = append(dst, `,"mode":`...)
		dst = appendMode(dst, page.Mode)
		return append(appendCount(dst, `,"total":`, int64(len(page.Messages))), '}')
	})
}

// readMessageFilter reads the query; its errors are texts for the client. The end is inclusive to the minute.
func readMessageFilter(q query, now time.Time) (filter admin.MessageFilter, err error) {
	filter = admin.MessageFilter{
		Queue: q.loose("queue"), Partition: q.loose("partition"), Namespace: q.loose("namespace"), Task: q.loose("task"),
		Limit: min(q.looseNumber("limit", defaultMessages), maxPage), Offset: q.looseNumber("offset", 0),
	}
	if filter.Namespace == "" {
		filter.Namespace = q.loose("ns")
	}
	for _, named := range [...][2]string{
		{"queue", filter.Queue}, {"partition", filter.Partition}, {"namespace", filter.Namespace}, {"task", filter.Task},
	} {
		if err := checkName(named[0], named[1]); err != nil {
			return filter, err
		}
	}
	switch status := admin.MessageStatus(keyword(q.loose("status"))); status {
	case "", admin.MessagePending, admin.MessageProcessing, admin.MessageCompleted, admin.MessageDeadLetter:
		filter.Status = status
	default:
		return filter, errors.New("status must be pending, processing, completed or dead_letter")
	}
	read := func(name string, otherwise time.Time) time.Time {
		text := q.loose(name)
		if text == "" || err != nil {
			return otherwise
		}
		at, failure := readTimestamp(name, text)
		err = failure
		return at
	}
	filter.From = read("from", now.Add(-messagesSince))
	filter.Before = read("to", now).UTC().Truncate(time.Minute).Add(time.Minute)
	return filter, err
}

func appendListedMessage(dst []byte, m *admin.ListedMessage) []byte {
	dst = appendID(dst, `{"id":`, m.ID)
	dst = appendField(dst, `,"transactionId":`, m.TransactionID)
	dst = appendOptional(dst, `,"txnHash":`, m.Hash)
	dst = appendID(dst, `,"partitionId":`, m.PartitionID)
	dst = appendQueuePath(dst, &m.MessageOrigin)
	dst = appendField(dst, `,"queue":`, m.Queue)
	dst = appendField(dst, `,"partition":`, m.Partition)
	dst = appendField(dst, `,"namespace":`, m.Namespace)
	dst = appendField(dst, `,"task":`, m.Task)
	dst = appendField(dst, `,"status":`, string(m.Status))
	dst = appendOptional(dst, `,"queueStatus":`, string(m.QueueStatus))
	dst = appendCount(dst, `,"queuePriority":`, m.QueuePriority)
	dst = appendCount(dst, `,"busStatus":{"consumedBy":`, int64(m.ConsumedBy))
	dst = appendCount(dst, `,"totalGroups":`, int64(m.Groups))
	dst = appendOptionalUUID(dst, `},"traceId":`, m.TraceID)
	dst = appendOptional(dst, `,"producerSub":`, m.ProducerSub)
	dst = appendFlag(dst, `,"payloadAvailable":`, m.Payload != nil)
	dst = appendNonEmpty(dst, `,"readError":`, m.ReadError)
	dst = appendCount(dst, `,"segment":{"seq":`, m.SegmentBase)
	dst = appendCount(dst, `,"frameIdx":`, int64(m.Index))
	dst = appendTime(dst, `},"createdAt":`, &m.CreatedAt)
	dst = appendInstant(dst, `,"leaseExpiresAt":`, m.LeaseExpiresAt)
	dst = appendPayload(dst, m.Metadata, m.Payload)
	dst = appendMetadata(dst, m.Metadata)
	dst = append(dst, `,"isEncrypted":`...)
	return append(strconv.AppendBool(dst, m.Encrypted), '}')
}

func appendQueuePath(dst []byte, origin *admin.MessageOrigin) []byte {
	return appendField(dst, `,"queuePath":`, origin.Queue+"/"+origin.Partition)
}

// appendPayload appends the payload under both of its names.
func appendPayload(dst []byte, metadata segment.Metadata, payload []byte) []byte {
	if payload == nil {
		return append(dst, `,"data":null,"payload":null`...)
	}
	dst = append(dst, `,"data":`...)
	dst = appendData(dst, metadata, payload)
	dst = append(dst, `,"payload":`...)
	return appendData(dst, metadata, payload)
}

func appendMode(dst []byte, mode admin.Mode) []byte {
	dst = appendFlag(dst, `{"hasQueueMode":`, mode.HasQueueMode)
	dst = appendCount(dst, `,"busGroupsCount":`, mode.Groups)
	dst = append(dst, `,"type":`...)
	return append(jsonwire.AppendString(dst, mode.Type()), '}')
}

func appendOptionalUUID(dst []byte, before string, id uuid.UUID) []byte {
	dst = append(dst, before...)
	if id == uuid.Nil {
		return append(dst, "null"...)
	}
	return jsonwire.AppendUUID(dst, id)
}

// appendInstant appends null for the zero time.
func appendInstant(dst []byte, before string, t time.Time) []byte {
	dst = append(dst, before...)
	if t.IsZero() {
		return append(dst, "null"...)
	}
	return jsonwire.AppendMicros(dst, t)
}

// showMessage is GET /api/v1/messages/:partitionId/:transactionId.
func (s *messageHandlers) showMessage(x *web.Exchange) {
	var message *admin.Message
	id, transaction := messageNames(x)
	partition, err := uuid.Parse(id)
	if err == nil && len(transaction) <= maxTransactionID { // no other can exist
		message, err = s.reader.Message(x.Context(), x.Tenant, partition, transaction)
		switch {
		case errors.Is(err, admin.ErrUndecodable):
			x.Logger().Error("a message cannot be decoded",
				zap.String("code", "WG0509"), zap.String("partition", id), zap.String("transaction", transaction),
				zap.Error(err))
			x.FailServer(admin.ErrUndecodable.Error(), fault.Cause{Reason: fault.Internal})
			return
		case err != nil:
			x.FailBroker("find message failed", err)
			return
		}
	}
	if message == nil {
		x.Fail(http.StatusNotFound, "Message not found", "")
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte { return appendMessageDetail(dst, message) })
}

func appendMessageDetail(dst []byte, m *admin.Message) []byte {
	dst = appendID(dst, `{"id":`, m.ID)
	dst = appendField(dst, `,"transactionId":`, m.TransactionID)
	dst = appendPayload(dst, m.Metadata, m.Payload)
	dst = appendMetadata(dst, m.Metadata)
	dst = appendOptionalUUID(dst, `,"traceId":`, m.TraceID)
	dst = appendOptional(dst, `,"producerSub":`, m.ProducerSub)
	dst = appendTime(dst, `,"createdAt":`, &m.CreatedAt)
	dst = appendID(dst, `,"partitionId":`, m.PartitionID)
	dst = appendField(dst, `,"partition":`, m.Partition)
	dst = appendFlag(dst, `,"isEncrypted":`, m.Encrypted)
	dst = appendField(dst, `,"queue":`, m.Queue)
	dst = appendQueuePath(dst, &m.MessageOrigin)
	dst = appendField(dst, `,"namespace":`, m.Namespace)
	dst = appendField(dst, `,"task":`, m.Task)
	dst = appendField(dst, `,"status":`, string(m.Status))
	dst = appendNullable(dst, `,"errorMessage":`, m.Error)
	dst = appendCount(dst, `,"retryCount":`, int64(m.RetryCount))
	dst = appendInstant(dst, `,"leaseExpiresAt":`, m.LeaseExpiresAt)
	dst = appendCount(dst, `,"queueConfig":{"leaseTime":`, m.Config.LeaseTime)
	dst = appendCount(dst, `,"retryLimit":`, m.Config.RetryLimit)
	dst = appendCount(dst, `,"retryDelay":`, m.Config.RetryDelay)
	dst = appendCount(dst, `,"ttl":`, m.Config.TTL)
	dst = appendCount(dst, `,"priority":`, m.Config.Priority)
	dst = appendObjects(dst, `},"consumerGroups":`, len(m.Groups), func(dst []byte, i int) []byte {
		view := &m.Groups[i]
		dst = appendField(dst, `"name":`, view.Group)
		dst = appendField(dst, `,"group":`, view.Group)
		dst = appendFlag(dst, `,"consumed":`, view.Consumed)
		return appendInstant(dst, `,"leaseExpiresAt":`, view.LeaseExpiresAt)
	})
	dst = append(dst, `,"mode":`...)
	return append(appendMode(dst, m.Mode), '}')
}

// deleteMessage is DELETE /api/v1/messages/:partitionId/:transactionId: it removes the message's dead letters.
func (s *messageHandlers) deleteMessage(x *web.Exchange) {
	id, transaction := messageNames(x)
	var letters int64
	if len(transaction) <= maxTransactionID {
		var err error
		if letters, err = s.broker.DeleteMessage(x.Context(), x.Tenant, id, transaction); err != nil {
			x.FailBroker("delete message failed", err)
			return
		}
	}
	status := http.StatusOK
	if letters == 0 {
		status = http.StatusNotFound
	}
	x.Answer(status, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"success":`, letters > 0)
		dst = appendField(dst, `,"partitionId":`, id)
		dst = appendField(dst, `,"transactionId":`, transaction)
		if letters == 0 {
			return append(dst, `,"error":"Message not found","message":"No dead letter of this message exists; a message in the log cannot be deleted"}`...)
		}
		return append(dst, `,"message":"Message deleted successfully"}`...)
	})
}
