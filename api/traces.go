package api

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
)

const (
	maxTraceNames = 100
	maxTraceData  = 1 << 20

	defaultTraces     = 100
	defaultTraceNames = 50
	// maxPage bounds the lists of management routes.
	maxPage = 10_000
)

// traceHandlers stores and lists what clients say of messages.
type traceHandlers struct {
	broker *broker.Broker
	reader *admin.Reader
}

// writeTrace is POST /api/v1/traces.
func (s *traceHandlers) writeTrace(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	defer b.Release()
	request, err := readTrace(b.Data)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	request.Tenant = x.Tenant
	id, err := s.broker.Trace(x.Context(), request)
	switch {
	case x.LacksGrant(err):
	case errors.Is(err, broker.ErrNoMessage):
		x.Answer(http.StatusNotFound, func(dst []byte) []byte {
			return append(dst, `{"success":false,"error":"Message not found"}`...)
		})
	case err != nil:
		x.Logger().Warn("trace failed", zap.String("code", "WG0510"), zap.String("request_id", x.RequestID()),
			zap.Error(err))
		x.FailServer(web.FailureText("trace failed", err), err)
	default:
		x.Answer(http.StatusCreated, func(dst []byte) []byte {
			dst = append(dst, `{"success":true,"traceId":`...)
			return append(jsonwire.AppendUUID(dst, id), '}')
		})
	}
}

// readTrace reads the body; its errors are texts for the client. Data stays the bytes that came.
func readTrace(data []byte) (request broker.TraceRequest, err error) {
	var scanner jsonwire.Scanner
	scanner.Reset(data)
	request.EventType = "info"
	optional := func(target *string) {
		if text := scanText(&scanner); text != "" {
			*target = text
		}
	}
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		switch string(key) {
		case "transactionId":
			optional(&request.TransactionID)
		case "partitionId":
			optional(&request.PartitionID)
		case "consumerGroup":
			optional(&request.Group)
		case "eventType":
			optional(&request.EventType)
		case "traceNames":
			request.Names = scanTexts(&scanner)
		case "data":
			if !scanner.Null() {
				request.Data = scanner.Raw()
			}
		default:
			scanner.Raw()
		}
	}
	if err := scanner.End(); err != nil {
		return request, badBody(err)
	}
	return request, checkTrace(&request)
}

func checkTrace(request *broker.TraceRequest) error {
	switch {
	case request.TransactionID == "" || request.PartitionID == "":
		return errors.New("transactionId and partitionId are required")
	case request.Data == nil:
		return errors.New("data is required")
	case len(request.TransactionID) > maxTransactionID:
		return fmt.Errorf("transactionId is longer than %d bytes", maxTransactionID)
	case len(request.Data) > maxTraceData:
		return fmt.Errorf("data is longer than %d bytes", maxTraceData)
	case len(request.Group) > maxName:
		return fmt.Errorf("consumerGroup is longer than %d bytes", maxName)
	case len(request.EventType) > maxName:
		return fmt.Errorf("eventType is longer than %d bytes", maxName)
	case len(request.Names) > maxTraceNames:
		return fmt.Errorf("traceNames has more than %d names", maxTraceNames)
	}
	for i, name := range request.Names {
		if len(name) > maxName {
			return fmt.Errorf("traceNames[%d] is longer than %d bytes", i, maxName)
		}
	}
	return nil
}

// scanTexts reads an array of strings, or one string; null is none. Of too many it keeps one more than there may be.
func scanTexts(scanner *jsonwire.Scanner) []string {
	if scanner.Peek() != '[' {
		if text := scanText(scanner); text != "" {
			return []string{text}
		}
		return nil
	}
	texts := []string{}
	scanner.BeginArray()
	for scanner.NextElement() {
		if len(texts) > maxTraceNames {
			scanner.Raw()
			continue
		}
		texts = append(texts, scanText(scanner))
	}
	return texts
}

// listTraces is GET /api/v1/traces/:partitionId/:transactionId.
func (s *traceHandlers) listTraces(x *web.Exchange) {
	var traces []admin.Trace
	id, transaction := messageNames(x)
	if partition, err := uuid.Parse(id); err == nil && len(transaction) <= maxTransactionID {
		if traces, err = s.reader.Traces(x.Context(), x.Tenant, partition, transaction); err != nil {
			x.FailBroker("list traces failed", err)
			return
		}
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, `{"traces":[`...)
		for i := range traces {
			dst = appendSeparator(dst, i)
			dst = append(appendTrace(dst, &traces[i]), '}')
		}
		return append(dst, "]}"...)
	})
}

// listTracesByName is GET /api/v1/traces/by-name/:traceName.
func (s *traceHandlers) listTracesByName(x *web.Exchange) {
	limit, offset := page(x, defaultTraces)
	var traces []admin.Trace
	var total int64
	if len(x.Names[0]) <= maxName { // no longer name can exist
		var err error
		if traces, total, err = s.reader.TracesNamed(x.Context(), x.Tenant, x.Names[0], limit, offset); err != nil {
			x.FailBroker("list traces failed", err)
			return
		}
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = append(dst, `{"traces":[`...)
		for i := range traces {
			dst = appendSeparator(dst, i)
			dst = appendTrace(dst, &traces[i])
			dst = appendField(dst, `,"transaction_id":`, traces[i].TransactionID)
			dst = appendID(dst, `,"partition_id":`, traces[i].PartitionID)
			dst = appendField(dst, `,"queue_name":`, traces[i].Queue)
			dst = appendField(dst, `,"partition_name":`, traces[i].Partition)
			dst = append(dst, `,"message_payload":null}`...)
		}
		return appendTotal(append(dst, ']'), total, limit, offset)
	})
}

// listTraceNames is GET /api/v1/traces/names.
func (s *traceHandlers) listTraceNames(x *web.Exchange) {
	limit, offset := page(x, defaultTraceNames)
	names, total, err := s.reader.TraceNames(x.Context(), x.Tenant, limit, offset)
	if err != nil {
		x.FailBroker("list trace names failed", err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendObjects(dst, `{"trace_names":`, len(names), func(dst []byte, i int) []byte {
			dst = appendField(dst, `"trace_name":`, names[i].Name)
			dst = appendCount(dst, `,"trace_count":`, names[i].Traces)
			dst = appendCount(dst, `,"message_count":`, names[i].Messages)
			return appendTime(dst, `,"last_seen":`, &names[i].LastSeen)
		})
		return appendTotal(dst, total, limit, offset)
	})
}

// page reads limit and offset of a management route.
func page(x *web.Exchange, otherwise int) (limit, offset int) {
	q := parseQuery(x.R.URL.RawQuery)
	return min(q.looseNumber("limit", otherwise), maxPage), q.looseNumber("offset", 0)
}

// appendTotal ends an answer that knows how many there are in all.
func appendTotal(dst []byte, total int64, limit, offset int) []byte {
	dst = appendCount(dst, `,"total":`, total)
	dst = appendCount(dst, `,"pagination":{"limit":`, int64(limit))
	dst = appendCount(dst, `,"offset":`, int64(offset))
	return append(dst, "}}"...)
}

// appendTrace leaves the object open. Who worked on the message is not recorded.
func appendTrace(dst []byte, trace *admin.Trace) []byte {
	dst = appendID(dst, `{"id":`, trace.ID)
	dst = appendField(dst, `,"event_type":`, trace.EventType)
	dst = append(dst, `,"data":`...)
	dst = append(dst, trace.Data...)
	dst = appendField(dst, `,"consumer_group":`, trace.Group)
	dst = appendTime(dst, `,"worker_id":null,"created_at":`, &trace.CreatedAt)
	return appendStrings(dst, `,"trace_names":`, trace.Names)
}
