package memorybroker

import (
	"errors"
	"net/http"

	"waggle/client"
)

func (b *Broker) serveKV(operations []client.KVOp) (any, error) {
	results, err := b.kv.Do(operations, b.began.Add(b.now))
	if rollback, ok := errors.AsType[*client.RollbackError](err); ok {
		return rollback, nil // a broker also responds with 200
	}
	return map[string]any{"results": results}, err
}

type kvListRequest struct {
	Namespace string
	client.KVRange
}

func (b *Broker) serveKVList(request kvListRequest) (any, error) {
	return b.kv.List(request.Namespace, request.KVRange, b.began.Add(b.now))
}

func (b *Broker) serveKVNamespaces(*http.Request) (any, error) {
	return map[string]any{"namespaces": b.kv.Namespaces(b.began.Add(b.now))}, nil
}
