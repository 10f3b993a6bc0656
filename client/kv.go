package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// KVOp is an operation on the key-value store. KVGet and the functions beside it build one.
type KVOp struct {
	Op        string          `json:"op"`
	Namespace string          `json:"ns"`
	Key       string          `json:"key,omitempty"`
	Keys      []string        `json:"keys,omitzero"`
	Value     json.RawMessage `json:"value,omitempty"`
	// A put or incr needs either TTLSeconds or Forever.
	TTLSeconds int64  `json:"ttlSeconds,omitempty"`
	Forever    bool   `json:"forever,omitempty"`
	Expect     *int64 `json:"expect,omitempty"`
	Required   bool   `json:"required,omitempty"`
	// An incr whose result is outside Min and Max is not applied.
	Delta json.Number `json:"delta,omitempty"`
	Min   json.Number `json:"min,omitempty"`
	Max   json.Number `json:"max,omitempty"`
	KVRange

	// isOptional is set by OrContinue.
	isOptional bool
}

// KVRange selects keys in order. Limit defaults to 100 and is at most 1,000.
type KVRange struct {
	Prefix   string `json:"prefix,omitempty"`
	After    string `json:"after,omitempty"`
	Limit    int    `json:"limit,omitempty"`
	KeysOnly bool   `json:"keysOnly,omitempty"`
}

// KVGet reads a key.
func KVGet(namespace, key string) KVOp { return KVOp{Op: "get", Namespace: namespace, Key: key} }

// KVGetMany reads several keys.
func KVGetMany(namespace string, keys ...string) KVOp {
	return KVOp{Op: "getMany", Namespace: namespace, Keys: append([]string{}, keys...)}
}

// KVPut sets a key, which does not expire unless WithTTL is used. It copies the value.
func KVPut(namespace, key string, value json.RawMessage) KVOp {
	return KVOp{Op: "put", Namespace: namespace, Key: key, Value: orNull(slices.Clone(value)), Forever: true}
}

// KVDelete removes a key.
func KVDelete(namespace, key string) KVOp { return KVOp{Op: "delete", Namespace: namespace, Key: key} }

// KVIncr adds to a number. A missing key counts as 0.
func KVIncr(namespace, key string, delta int64) KVOp {
	return KVOp{Op: "incr", Namespace: namespace, Key: key, Delta: json.Number(strconv.FormatInt(delta, 10)), Forever: true}
}

// WithTTL makes the key expire. The duration is rounded up to seconds. An incr applies it only when it creates the key.
func (o KVOp) WithTTL(ttl time.Duration) KVOp {
	o.TTLSeconds, o.Forever = int64((ttl+time.Second-1)/time.Second), false
	return o
}

// IfVersion applies a put or delete only if the key has this version.
func (o KVOp) IfVersion(version int64) KVOp {
	o.Expect = &version
	return o
}

// IfAbsent applies a put only if the key does not exist.
func (o KVOp) IfAbsent() KVOp { return o.IfVersion(0) }

// OrRollback fails the whole request with ErrPrecondition if this write is not applied. In a Transaction, that is the
// default for every write but a delete without IfVersion.
func (o KVOp) OrRollback() KVOp {
	o.Required, o.isOptional = true, false
	return o
}

// OrContinue lets the rest of a Transaction commit although this write is not applied.
func (o KVOp) OrContinue() KVOp {
	o.Required, o.isOptional = false, true
	return o
}

// requiringWrites returns a copy of a transaction's operations, in which a failed condition causes a rollback.
func requiringWrites(operations []KVOp) []KVOp {
	operations = slices.Clone(operations)
	for i, o := range operations {
		isConditional := o.Expect != nil || o.Op == "incr" || o.Op == "putIfAbsent"
		if isConditional && !o.isOptional {
			operations[i].Required = true
		}
	}
	return operations
}

// KVEntry is a key and its value. Versions are opaque and unordered. ExpiresAt is zero for a key that does not expire.
type KVEntry struct {
	Key       string          `json:"key"`
	Value     json.RawMessage `json:"value,omitempty"`
	Version   int64           `json:"version"`
	ExpiresAt time.Time       `json:"expiresAt,omitzero"`
	UpdatedAt time.Time       `json:"updatedAt,omitzero"`
}

// KVResult is the outcome of the operation at the same index.
type KVResult struct {
	KVEntry
	Found   bool `json:"found,omitempty"`
	Applied bool `json:"applied,omitempty"`
	// Reason says why a write was not applied: exists, absent, version, limit or type. The entry is then the current one.
	Reason    string    `json:"reason,omitempty"`
	Rows      []KVEntry `json:"rows,omitempty"`
	Missing   []string  `json:"missing,omitempty"`
	Truncated bool      `json:"truncated,omitempty"`
	NextAfter string    `json:"nextAfter,omitempty"`
}

// KV runs up to 256 operations atomically, and at most once. If the response to a write is lost, the client asks for
// its outcome. The error is ErrOutcomeUnknown only if no broker can tell, or the context ends first.
func (c *Client) KV(ctx context.Context, operations ...KVOp) ([]KVResult, error) {
	if len(operations) == 0 {
		return nil, nil
	}
	var response struct {
		RollbackError
		Results []KVResult `json:"results"`
	}
	writes := slices.ContainsFunc(operations, func(o KVOp) bool { return !strings.HasPrefix(o.Op, "get") })
	k := call{method: http.MethodPost, path: "/api/v1/kv", key: operations[0].Namespace, once: writes}
	if writes {
		k.requestID = rand.Text()
	}
	switch err := c.sendJSON(ctx, k, operations, &response); {
	case err != nil:
		return nil, err
	case response.Reason != "":
		return nil, &response.RollbackError
	case len(response.Results) != len(operations):
		return nil, fmt.Errorf("%d key-value operations returned %d results", len(operations), len(response.Results))
	}
	return response.Results, nil
}

// KVList returns a page of a namespace.
func (c *Client) KVList(ctx context.Context, namespace string, keys KVRange) (page Page[KVEntry], err error) {
	request := struct {
		Namespace string `json:"namespace"`
		KVRange
	}{namespace, keys}
	err = c.sendJSON(ctx, call{method: http.MethodPost, path: "/api/v1/resources/kv/list"}, request, &page)
	return page, err
}

// KVNamespace is a namespace and its number of keys.
type KVNamespace struct {
	Namespace string `json:"namespace"`
	Keys      int64  `json:"keys"`
}

// KVNamespaces lists the namespaces that have keys.
func (a *Admin) KVNamespaces(ctx context.Context) ([]KVNamespace, error) {
	var response struct{ Namespaces []KVNamespace }
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/resources/kv/namespaces"}, &response)
	return response.Namespaces, err
}

// Feature names a cluster-wide switch.
type Feature string

// The switches of SwitchFeature.
const (
	FeatureKV              Feature = "kv"
	FeatureTimerScheduling Feature = "timersSchedule"
	FeatureTimerFiring     Feature = "timersFire"
	FeatureEphemeral       Feature = "ephemeral"
)

// SwitchFeature turns a feature on or off for the whole cluster. It needs the admin role.
func (a *Admin) SwitchFeature(ctx context.Context, feature Feature, on bool) error {
	path := "/api/v1/system/kv-timers"
	if feature == FeatureEphemeral {
		path, feature = "/api/v1/system/ephemeral", "enabled"
	}
	return a.client.sendJSON(ctx, call{method: http.MethodPost, path: path}, map[Feature]bool{feature: on}, &struct{}{})
}
