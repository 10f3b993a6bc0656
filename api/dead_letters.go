package api

import (
	"errors"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
)

const (
	defaultDeadLetters = 100
	maxDeadLetters     = 10_000
)

// deadLetterHandlers lists, replays and deletes dead letters.
type deadLetterHandlers struct {
	broker *broker.Broker
	reader *admin.Reader
	turns  web.Turns
}

// listDeadLetters is GET /api/v1/dlq.
func (s *deadLetterHandlers) listDeadLetters(x *web.Exchange) {
	filter := readDeadLetterFilter(parseQuery(x.R.URL.RawQuery))
	if err := errors.Join(checkName("queue", filter.Queue), checkGroup(filter.Group)); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	filter.Group = groupName(filter.Group)
	letters, err := s.reader.DeadLetters(x.Context(), x.Tenant, filter)
	if err != nil {
		x.FailBroker("list dead letters failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendList(dst, `{"messages":`, letters, appendDeadLetter)
		dst = appendCount(dst, `,"pagination":{"limit":`, int64(filter.Limit))
		dst = appendCount(dst, `,"offset":`, int64(filter.Offset))
		dst = appendCount(dst, `},"total":`, int64(len(letters)))
		return append(dst, '}')
	})
}

func readDeadLetterFilter(q query) admin.DeadLetterFilter {
	return admin.DeadLetterFilter{
		Queue:  q.loose("queue"),
		Group:  q.loose("consumerGroup"),
		Limit:  min(q.looseNumber("limit", defaultDeadLetters), maxDeadLetters),
		Offset: q.looseNumber("offset", 0),
	}
}

func appendDeadLetter(dst []byte, letter *admin.DeadLetter) []byte {
	dst = appendCount(dst, `{"id":"`, letter.ID)
	dst = appendField(dst, `","transactionId":`, letter.TransactionID)
	dst = appendID(dst, `,"partitionId":`, letter.PartitionID)
	dst = appendField(dst, `,"queue":`, letter.Queue)
	dst = appendField(dst, `,"partition":`, letter.Partition)
	dst = appendField(dst, `,"consumerGroup":`, letter.Group)
	dst = appendField(dst, `,"errorMessage":`, letter.Error)
	dst = appendCount(dst, `,"retryCount":`, int64(letter.RetryCount))
	dst = append(dst, `,"data":`...)
	dst = appendData(dst, letter.Metadata, letter.Payload)
	dst = appendMetadata(dst, letter.Metadata)
	dst = appendOptional(dst, `,"producerSub":`, letter.ProducerSub)
	dst = appendTime(dst, `,"createdAt":`, &letter.FailedAt) // the contract: equal to failedAt
	dst = appendTime(dst, `,"failedAt":`, &letter.FailedAt)
	dst = appendMoment(dst, `,"pushedAt":`, letter.PushedAt)
	if letter.IsEncrypted {
		dst = append(dst, `,"isEncrypted":true`...)
	}
	return append(dst, '}')
}

// appendMoment appends null for the zero time.
func appendMoment(dst []byte, before string, t time.Time) []byte {
	dst = append(dst, before...)
	if t.IsZero() {
		return append(dst, "null"...)
	}
	return jsonwire.AppendMillis(dst, t)
}
