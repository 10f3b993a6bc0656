package api

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature"
	"waggle/feature/compaction"
)

// keyHandlers reads compacted queues by key.
type keyHandlers struct {
	compaction *compaction.Service
}

func (s *keyHandlers) keyRoutes() []*web.Route {
	methods := map[string]web.Handler{http.MethodGet: s.showLatest, http.MethodHead: s.showLatest}
	return []*web.Route{{Pattern: "/api/v1/resources/keys", Scoped: true, Methods: methods}}
}

// keyQuery selects a key of a compacted queue. A nil partition means any.
type keyQuery struct {
	queue     string
	key       string
	partition *string
}

// showLatest is GET /api/v1/resources/keys: the latest message of a key in a compacted queue.
func (s *keyHandlers) showLatest(x *web.Exchange) {
	q, err := readKeyQuery(x.R.URL.RawQuery)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	value, err := s.compaction.Latest(x.Context(), x.Tenant, q.queue, []byte(q.key), q.partition)
	if err != nil {
		failLatest(x, err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte { return appendLatest(dst, q.queue, value) })
}

// readKeyQuery returns errors that are texts for the client.
func readKeyQuery(raw string) (keyQuery, error) {
	parameters := typed{query: parseQuery(raw)}
	q := keyQuery{queue: parameters.text("queue"), partition: parameters.optional("partition")}
	_, hasKey := parameters.one("key")
	if hasKey {
		q.key = rawParameter(raw, "key")
	}
	encoded, hasEncoded := parameters.one("keyBase64")

	switch {
	case parameters.err != nil:
		return q, parameters.err
	case q.queue == "":
		return q, errors.New("queue is required")
	case hasKey && hasEncoded:
		return q, errors.New("key and keyBase64 are both set; send only one of them")
	case hasEncoded:
		// An unescaped plus sign arrives as a space.
		key, err := base64.StdEncoding.DecodeString(strings.ReplaceAll(encoded, " ", "+"))
		if err != nil {
			return q, errors.New("keyBase64 must be standard base64 with padding")
		}
		q.key = string(key)
	case q.key == "":
		return q, errors.New("key is required")
	case len(q.key) > maxKeyBytes:
		return q, fmt.Errorf("key is longer than %d bytes", maxKeyBytes)
	}
	return q, errors.Join(checkName("queue", q.queue), checkOptional("partition", q.partition))
}

// rawParameter returns the bytes of a query parameter. parseQuery would replace those that are not UTF-8, and so make
// different keys equal.
func rawParameter(raw, name string) string {
	for pair := range strings.SplitSeq(raw, "&") {
		found, value, _ := strings.Cut(pair, "=")
		if web.PercentDecode(found, true) == name {
			return web.PercentDecode(value, true)
		}
	}
	return ""
}

func failLatest(x *web.Exchange, err error) {
	if refusal, ok := errors.AsType[*feature.Error](err); ok {
		x.SuggestRetry(refusal.Status)
		x.Fail(refusal.Status, refusal.Detail, refusal.Code)
		return
	}

	x.FailBroker("key not read", broker.Unavailable(err))
}

func appendLatest(dst []byte, queue string, value *compaction.Value) []byte {
	dst = appendField(dst, `{"queue":`, queue)
	dst = appendField(dst, `,"partition":`, value.Partition)
	dst = appendCount(dst, `,"offset":`, value.Offset)
	dst = jsonwire.AppendUUID(append(dst, `,"id":`...), value.ID)
	dst = appendField(dst, `,"transactionId":`, value.TransactionID)
	dst = appendNonEmpty(dst, `,"producerSub":`, value.ProducerSub)
	dst = jsonwire.AppendMicros(append(dst, `,"createdAt":`...), value.CreatedAt)
	dst = appendMetadata(dst, value.Metadata)
	dst = append(dst, `,"data":`...)
	dst = appendData(dst, value.Metadata, value.Payload)
	return append(dst, '}')
}
