package api

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/feature/workerfilter"
)

// groupHandlers describes and changes consumer groups.
type groupHandlers struct {
	broker        *broker.Broker
	reader        *admin.Reader
	workerFilters *workerfilter.Registry
}

// looseFlag reads a switch of a management route; what it does not know counts as not given.
func (q query) looseFlag(name string) bool {
	switch keyword(q.loose(name)) {
	case "true", "1", "yes":
		return true
	}
	return false
}

// deleteGroup is DELETE /api/v1/consumer-groups/:group: the group in all queues of the tenant.
func (s *groupHandlers) deleteGroup(x *web.Exchange) { s.dropGroup(x, x.Names[0], nil) }

// deleteGroupCalled lets a path that is a route of its own still name the group for deletion.
func (s *groupHandlers) deleteGroupCalled(name string) web.Handler {
	return func(x *web.Exchange) { s.dropGroup(x, name, nil) }
}

// deleteQueueGroup is DELETE /api/v1/consumer-groups/:group/queues/:queue.
func (s *groupHandlers) deleteQueueGroup(x *web.Exchange) { s.dropGroup(x, x.Names[0], &x.Names[1]) }

func (s *groupHandlers) dropGroup(x *web.Exchange, group string, queue *string) {
	q := parseQuery(x.R.URL.RawQuery)
	registration := q.looseFlag("deleteMetadata") || x.StrictQueen() && q.loose("deleteMetadata") == ""
	deleted, err := s.broker.DeleteGroup(x.Context(), x.Tenant, groupName(group), queue, registration)
	if err != nil {
		x.FailBroker("delete consumer group failed", err)
		return
	}
	if deleted.Cursors > 0 || deleted.Registration {
		x.Logger().Info("consumer group deleted", zap.Stringer("tenant", x.Tenant), zap.String("group", group),
			zap.Stringp("queue", queue), zap.Int("cursors", deleted.Cursors), zap.Bool("registration", deleted.Registration))
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"success":true,"consumerGroup":`, group)
		if queue != nil {
			dst = appendField(dst, `,"queueName":`, *queue)
		}
		dst = appendCount(dst, `,"deletedPartitions":`, int64(deleted.Cursors))
		dst = append(dst, `,"metadataDeleted":`...)
		return append(strconv.AppendBool(dst, deleted.Registration), '}')
	})
}

// seekQueue is POST /api/v1/consumer-groups/:group/queues/:queue/seek.
func (s *groupHandlers) seekQueue(x *web.Exchange) { s.seek(x, nil) }

// seekPartition is POST /api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek.
func (s *groupHandlers) seekPartition(x *web.Exchange) { s.seek(x, &x.Names[2]) }

func (s *groupHandlers) seek(x *web.Exchange, partition *string) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	request, err := readSeek(b.Data, partition != nil)
	if err == nil {
		err = x.Refusal(ignoredSeekTarget(b.Data))
	}
	b.Release()
	if err == nil {
		err = errors.Join(checkGroup(x.Names[0]), checkName("queue", x.Names[1]), checkOptional("partition", partition))
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	request.Tenant, request.Group, request.Queue, request.Partition = x.Tenant, groupName(x.Names[0]), x.Names[1],
		partition
	cursors, err := s.broker.Seek(x.Context(), request)
	status, failure := http.StatusOK, ""
	switch {
	case errors.Is(err, broker.ErrNoPartitions) && partition != nil:
		status, failure = http.StatusNotFound, "Partition not found"
	case errors.Is(err, broker.ErrNoPartitions):
		status, failure = http.StatusNotFound, "Queue not found or has no partitions"
	case errors.Is(err, broker.ErrLimit):
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	case err != nil:
		x.FailBroker("seek failed", err)
		return
	}
	x.Answer(status, func(dst []byte) []byte {
		dst = appendFlag(dst, `{"success":`, failure == "")
		if failure != "" {
			dst = appendField(dst, `,"error":`, failure)
		}
		return appendSeek(dst, x, &request, cursors)
	})
}

func appendSeek(dst []byte, x *web.Exchange, request *broker.SeekRequest, cursors int) []byte {
	dst = appendField(dst, `,"consumerGroup":`, x.Names[0])
	dst = appendField(dst, `,"queueName":`, x.Names[1])
	if request.Partition != nil {
		dst = appendField(dst, `,"partitionName":`, *request.Partition)
	}
	dst = appendFlag(dst, `,"seekToEnd":`, request.ToEnd)
	dst = append(dst, `,"targetTimestamp":`...)
	if request.ToEnd || request.Offset != nil {
		dst = append(dst, "null"...)
	} else {
		dst = jsonwire.AppendMillis(dst, request.At)
	}
	if request.Partition != nil {
		dst = append(dst, `,"updated":`...)
		return append(strconv.AppendBool(dst, cursors > 0), '}')
	}
	return append(appendCount(dst, `,"partitionsUpdated":`, int64(cursors)), '}')
}

// readSeek reads the body; its errors are texts for the client. A body that says nothing may mean the end.
func readSeek(data []byte, emptyMeansEnd bool) (request broker.SeekRequest, err error) {
	if emptyMeansEnd && jsonwire.IsBlank(data) {
		request.ToEnd = true
		return request, nil
	}
	var scanner jsonwire.Scanner
	scanner.Reset(data)
	timestamp, said, badOffset := "", false, false
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		switch string(key) {
		case "toEnd":
			said = true
			switch raw := string(scanner.Raw()); raw {
			case "true", "false", "null":
				request.ToEnd = raw == "true"
			default:
				scanner.Fail(errors.New("toEnd must be true or false"))
			}
		case "offset":
			offset, err := strconv.ParseInt(string(scanner.Raw()), 10, 64)
			if request.Offset = &offset; err != nil || offset < 0 || !emptyMeansEnd {
				request.Offset, badOffset = nil, true
			}
		case "timestamp":
			said = true
			timestamp = scanText(&scanner)
		default:
			scanner.Raw()
		}
	}
	err = scanner.End()
	switch {
	case err != nil:
		return request, badBody(err)
	case request.ToEnd:
		request.Offset = nil
	case timestamp != "":
		request.Offset = nil
		request.At, err = readTimestamp("timestamp", timestamp)
	case request.Offset != nil:
	case badOffset:
		err = errors.New("offset must be an integer of 0 or more, in a seek of one partition")
	case emptyMeansEnd && !said:
		request.ToEnd = true
	default:
		//lint:ignore ST1005 the words of the contract
		err = errors.New("Must specify toEnd=true or a timestamp")
	}
	return request, err
}

// ignoredSeekTarget describes a target that another one overrides, or returns nil.
func ignoredSeekTarget(data []byte) *web.IgnoredError {
	fields, _ := objectOf(data)
	var targets []string
	for _, name := range []string{"toEnd", "timestamp", "offset"} {
		if !jsonwire.IsEmpty(fields[name]) && string(fields[name]) != "false" {
			targets = append(targets, name)
		}
	}

	if len(targets) < 2 {
		return nil
	}
	return web.WithoutEffect(targets[1], "beside "+targets[0], "send only one of them")
}

func readTimestamp(field, text string) (time.Time, error) {
	at, err := broker.ParseTimestamp(text)
	if err != nil {
		return at, errors.New(field + " must be an ISO 8601 time")
	}
	return at.UTC(), nil
}

// resubscribe is POST /api/v1/consumer-groups/:group/subscription.
func (s *groupHandlers) resubscribe(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	at, err := readResubscribe(b.Data)
	b.Release()
	if err == nil {
		err = checkGroup(x.Names[0])
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	queues, err := s.broker.Resubscribe(x.Context(), x.Tenant, groupName(x.Names[0]), at)
	if err != nil {
		x.FailBroker("change subscription failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"success":true,"consumerGroup":`, x.Names[0])
		dst = appendTime(dst, `,"newTimestamp":`, &at)
		return append(appendCount(dst, `,"rowsUpdated":`, int64(queues)), '}')
	})
}

func readResubscribe(data []byte) (at time.Time, err error) {
	var scanner jsonwire.Scanner
	scanner.Reset(data)
	text := ""
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if string(key) == "subscriptionTimestamp" {
			text = scanText(&scanner)
		} else {
			scanner.Raw()
		}
	}
	if err := scanner.End(); err != nil {
		return at, badBody(err)
	}
	if text == "" {
		return at, errors.New("subscriptionTimestamp is required")
	}
	return readTimestamp("subscriptionTimestamp", text)
}
