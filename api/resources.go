package api

import (
	"net/http"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/queuesize"
)

// queueHandlers describes, configures, purges and deletes queues.
type queueHandlers struct {
	broker *broker.Broker
	reader *admin.Reader
}

// listQueues is GET /api/v1/resources/queues. Its parameter stats=cached changes nothing: the numbers are always those of
// the last statistics pass.
func (s *queueHandlers) listQueues(x *web.Exchange) {
	var queues []admin.QueueSummary
	var err error
	if query := parseQuery(x.R.URL.RawQuery); query.looseFlag("brief") {
		queues, err = s.reader.BriefQueues(x.Context(), x.Tenant, query.loose("near"))
	} else {
		queues, err = s.reader.Queues(x.Context(), x.Tenant)
	}
	if err != nil {
		x.FailBroker("list queues failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendList(dst, `{"queues":`, queues, appendQueueSummary)
		return append(dst, '}')
	})
}

func appendQueueSummary(dst []byte, queue *admin.QueueSummary) []byte {
	dst = appendQueueHead(dst, &queue.QueueIdentity)
	dst = appendCount(dst, `,"partitions":`, queue.Partitions)
	dst = appendCount(dst, `,"retainedBytes":`, queue.RetainedBytes)
	stored := queuesize.Stored(queue.RetainedBytes+queue.SuspendedBytes, queue.Segments, queue.Messages)
	dst = appendCount(dst, `,"storedBytes":`, stored)
	if queue.TieredBytes > 0 {
		dst = appendCount(dst, `,"tieredBytes":`, queue.TieredBytes)
	}
	if queue.MaxBytes > 0 {
		dst = appendCount(dst, `,"maxBytes":`, queue.MaxBytes)
	}
	dst = appendSegments(dst, queue.Segments, queue.Messages)
	dst = appendCount(dst, `,"messages":{"total":`, queue.Messages)
	dst = appendCount(dst, `,"pending":`, queue.Pending)
	dst = appendCount(dst, `,"processing":`, queue.Processing)
	return append(dst, "}}"...)
}

// describeQueue is GET /api/v1/resources/queues/:queue.
func (s *queueHandlers) describeQueue(x *web.Exchange) {
	queue := s.namedQueue(x, "describe queue failed")
	if queue == nil {
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte { return appendQueueDetail(dst, queue) })
}

func appendQueueDetail(dst []byte, queue *admin.QueueDetail) []byte {
	dst = appendQueueHead(dst, &queue.QueueIdentity)
	dst = appendCount(dst, `,"priority":`, queue.Priority)
	dst = append(dst, `,"options":`...)
	dst = append(dst, queue.Options...)
	dst = appendCount(dst, `,"optionsVersion":`, queue.OptionsVersion)
	if queue.EverEncrypted {
		dst = append(dst, `,"everEncrypted":true`...)
	}
	dst = appendObjects(dst, `,"partitions":`, len(queue.Partitions), func(dst []byte, i int) []byte {
		partition := &queue.Partitions[i]
		dst = appendID(dst, `"id":`, partition.ID)
		dst = appendField(dst, `,"name":`, partition.Name)
		dst = appendTime(dst, `,"createdAt":`, &partition.CreatedAt)
		dst = append(dst, `,"stats":`...)
		dst = appendCounts(dst, &partition.Counts)
		dst = appendMoment(dst, `,"oldestMessage":`, partition.Oldest)
		return appendMoment(dst, `,"newestMessage":`, partition.Newest)
	})
	dst = append(dst, `,"totals":`...)
	dst = appendCounts(dst, &queue.Totals)
	dst = appendCount(dst, `,"retainedBytes":`, queue.RetainedBytes)
	stored := queuesize.Stored(queue.RetainedBytes+queue.SuspendedBytes, queue.Segments, queue.Totals.Total)
	dst = appendCount(dst, `,"storedBytes":`, stored)
	dst = appendSegments(dst, queue.Segments, queue.Totals.Total)
	return append(dst, '}')
}

func appendQueueHead(dst []byte, queue *admin.QueueIdentity) []byte {
	dst = appendID(dst, `{"id":`, queue.ID)
	dst = appendField(dst, `,"name":`, queue.Name)
	dst = appendField(dst, `,"namespace":`, queue.Namespace)
	dst = appendField(dst, `,"task":`, queue.Task)
	return appendTime(dst, `,"createdAt":`, &queue.CreatedAt)
}

// appendCounts appends the numbers of a partition or of a whole queue. "failed" is null: a failed message is either
// redelivered or a dead letter, so nothing is ever counted there.
func appendCounts(dst []byte, counts *admin.Counts) []byte {
	dst = appendCount(dst, `{"total":`, counts.Total)
	dst = appendCount(dst, `,"pending":`, counts.Pending)
	dst = appendCount(dst, `,"processing":`, counts.Processing)
	dst = appendCount(dst, `,"completed":`, counts.Completed)
	dst = appendCount(dst, `,"failed":null,"deadLetter":`, counts.DeadLetter)
	return append(dst, '}')
}

func appendSegments(dst []byte, segments, messages int64) []byte {
	dst = appendCount(dst, `,"segments":{"segments":`, segments)
	dst = appendCount(dst, `,"messages":`, messages)
	return append(dst, '}')
}

func appendCount(dst []byte, before string, n int64) []byte {
	return strconv.AppendInt(append(dst, before...), n, 10)
}

// deleteQueue is DELETE /api/v1/resources/queues/:queue.
func (s *queueHandlers) deleteQueue(x *web.Exchange) {
	name, existed := x.Names[0], false
	if checkName("queue", name) == nil {
		var err error
		if existed, err = s.broker.DeleteQueue(x.Context(), x.Tenant, name); err != nil {
			x.FailBroker("delete failed", err)
			return
		}
	}
	if existed {
		x.Logger().Info("queue deleted", zap.Stringer("tenant", x.Tenant), zap.String("queue", name))
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"deleted":`, existed)
		dst = appendField(dst, `,"queue":`, name)
		dst = appendFlag(dst, `,"existed":`, existed)
		if !existed {
			dst = append(dst, `,"message":"Queue not found"`...)
		}
		return append(dst, '}')
	})
}

// namedQueue reads the queue of the path. After nil, the request is answered.
func (s *queueHandlers) namedQueue(x *web.Exchange, failure string) (queue *admin.QueueDetail) {
	var err error
	if name := x.Names[0]; checkName("queue", name) == nil { // no other name can exist
		queue, err = s.reader.Queue(x.Context(), x.Tenant, name)
	}
	if err != nil {
		x.FailBroker(failure, err)
		return nil
	}
	if queue == nil {
		x.Fail(http.StatusNotFound, "Queue not found", "")
	}
	return queue
}
