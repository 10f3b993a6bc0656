package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
)

// ackAndPop serves a batch of acks that carries a pop. Once an ack may have been applied, the response has status 200
// and the results, whatever becomes of the pop.
func (s *consumerHandlers) ackAndPop(x *web.Exchange, batch *ackBatch) {
	request, err := s.readBatchPop(x, batch)
	if err != nil {
		x.Fail(http.StatusBadRequest, "pop: "+err.Error(), "")
		return
	}
	if !mayPop(x, &request) {
		return
	}

	release := x.CancelWithKey()
	defer release()
	results, answer, err := s.applyAcksAndPop(x, batch, request)
	s.setFilterVersion(x, &request)
	if answer != nil {
		defer answer.Release()
	}
	consumed := mayHaveConsumed(&request, answer, err)
	if x.ClientGone() && !x.KeyHasEnded() && !consumed {
		s.abandonPop(x, answer)
		return
	}
	if acksLackGrant(x, results) {
		return
	}

	warnOfDroppedResults(x, batch.items, results)
	encoded := web.TakeBuffer()
	defer encoded.Release()
	encoded.Data = s.appendAckResults(encoded.Data, batch.items, results)

	switch {
	case x.KeyHasEnded() && !consumed:
		if answer != nil {
			s.plane.GiveBack(answer)
		}
		failure := web.Failure{Status: web.KeyEnded.Status, Text: web.KeyRefusalText, Code: web.KeyEnded.Reason}
		writeAcksAndPopFailure(x, encoded.Data, failure)
	case err != nil:
		writeAcksAndPopFailure(x, encoded.Data, popFailureOf(x, err))
	case isEmptyPop(answer):
		writeAcksAnd(x, encoded.Data, "null")
	case answer.Paused:
		writeAcksAnd(x, encoded.Data, pausedPop)
	case acceptsCompactPop(x, answer, encoded.Data) && !request.AutoAck:
		writeCompactPop(x, answer, encoded.Data)
	default:
		writePop(x, &request, answer, encoded.Data)
	}
}

func (s *consumerHandlers) applyAcksAndPop(x *web.Exchange, batch *ackBatch, request broker.PopRequest,
) ([]broker.AckResult, *broker.PopAnswer, error) {
	if len(batch.items) > 0 {
		group := groupName(cmp.Or(batch.group, broker.QueueMode))
		return s.plane.AckAndPop(x.Context(), group, batch.items, request)
	}

	if x.ClientGone() {
		return nil, nil, nil
	}
	answer, err := s.plane.Pop(x.Context(), request)
	return nil, answer, err
}

// writeAcksAnd responds with the ack results and the JSON text of a pop without messages.
func writeAcksAnd(x *web.Exchange, ackResults []byte, pop string) {
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendAckPopHead(dst, ackResults)
		dst = append(dst, pop...)
		return append(dst, '}')
	})
}

func writeAcksAndPopFailure(x *web.Exchange, ackResults []byte, failure web.Failure) {
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendAckPopHead(dst, ackResults)
		dst = appendCount(dst, `null,"popError":{"status":`, int64(failure.Status))
		dst = failure.AppendFields(append(dst, ','))
		return append(dst, "}}"...)
	})
}

// appendAckPopHead opens the response, up to the value of "pop".
func appendAckPopHead(dst, ackResults []byte) []byte {
	dst = append(dst, `{"results":`...)
	dst = append(dst, ackResults...)
	return append(dst, `,"pop":`...)
}

// readBatchPop applies the rules of the pop routes. Its errors are texts for the client.
func (s *consumerHandlers) readBatchPop(x *web.Exchange, batch *ackBatch) (broker.PopRequest, error) {
	parameters := typed{query: batch.pop}
	if parameters.absent("consumerGroup") {
		batch.pop["consumerGroup"] = []string{batch.group}
	}

	request := broker.PopRequest{
		Tenant: x.Tenant, Consumer: consumerOf(x),
		Queue: parameters.text("queue"), Partition: parameters.text("partition"),
	}
	request.Pinned = request.Partition != ""
	request.Discovery = request.Queue == ""
	if request.Discovery && (request.Pinned || parameters.absent("namespace") && parameters.absent("task")) {
		return request, errors.New("queue is required")
	}

	refusal, err := s.readPop(x, &parameters, &request)
	if refusal != "" {
		return request, errors.New(refusal)
	}
	return request, err
}

// popFields are the members of a pop object, with their JSON types.
var popFields = map[string]string{
	"queue": "string", "partition": "string", "namespace": "string", "task": "string", "consumerGroup": "string",
	"subscriptionMode": "string", "subscriptionFrom": "string", "delivery": "string", "taskDigests": "string",
	"tasks": "array",
	"batch": "integer", "maxBytes": "integer", "partitions": "integer", "perKey": "integer", "timeout": "integer",
	"leaseSeconds": "integer",
	"wait":         "boolean", "autoAck": "boolean", "conflation": "boolean", "autopilot": "boolean",
}

// pop reads a pop object as the query parameters that it stands for. Null is no pop. An error is left in the scanner.
func (d *ackDecoder) pop() query {
	scanner := &d.scanner
	if scanner.Null() {
		return nil
	}

	parameters := query{}
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		name := string(key)
		kind, known := popFields[name]
		if !known || parameters[name] != nil {
			d.irregular = true
		}
		switch {
		case !known:
			scanner.Raw()
		case scanner.Null():
			delete(parameters, name)
		case kind == "array":
			parameters[name] = scanPopTexts(scanner, name)
		default:
			parameters[name] = []string{scanPopValue(scanner, name, kind)}
		}
	}
	return parameters
}

// scanPopValue leaves it to readPop to parse numbers and booleans.
func scanPopValue(scanner *jsonwire.Scanner, name, kind string) string {
	if kind == "string" {
		return scanText(scanner)
	}

	if first := scanner.Peek(); first == '"' || first == '{' || first == '[' {
		scanner.Fail(fmt.Errorf("pop.%s must be a JSON %s", name, kind))
	}
	return string(scanner.Raw())
}

// scanPopTexts reads what a query string has as a repeated parameter.
func scanPopTexts(scanner *jsonwire.Scanner, name string) (texts []string) {
	if err := json.Unmarshal(scanner.Raw(), &texts); err != nil || len(texts) == 0 {
		scanner.Fail(fmt.Errorf("pop.%s must be a JSON array of at least one string", name))
	}
	return texts
}
