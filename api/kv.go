package api

import (
	"cmp"
	"errors"
	"net/http"
	"strconv"

	"waggle/api/internal/web"
	"waggle/feature"
	"waggle/feature/kv"
	"waggle/feature/receipt"
	"waggle/feature/timer"
	"waggle/internal/domain/switches"
)

// kvHandlers serves the key-value store, and the switches that it shares with timers.
type kvHandlers struct {
	switches switches.Board
	kv       *kv.Service
	timers   *timer.Service
	receipts *receipt.Service
	turns    web.Turns
}

func (s *kvHandlers) kvRoutes() []*web.Route {
	namespaces := kvFamily.route("/api/v1/resources/kv/namespaces", featureMethods{http.MethodGet: s.listKVNamespaces})
	for method, handle := range namespaces.Methods {
		namespaces.Methods[method] = s.turns.Limit(handle)
	}
	return []*web.Route{
		kvFamily.route("/api/v1/kv", featureMethods{http.MethodPost: s.runKV}),
		kvFamily.route("/api/v1/kv/:ns/:key", featureMethods{
			http.MethodGet: s.runKVKey(kv.Get), http.MethodPut: s.runKVKey(kv.Put), http.MethodDelete: s.runKVKey(kv.Delete),
		}),
		kvFamily.route("/api/v1/resources/kv/list", featureMethods{http.MethodPost: s.listKV}),
		namespaces, s.kvSwitchRoute(),
	}
}

func (s *kvHandlers) runKV(x *web.Exchange, body []byte) error {
	operations, err := readKVOperations(body, maxKVOperations)
	if err != nil {
		return err
	}
	wanted, err := receiptOf(x)
	if err != nil {
		return kvFamily.invalid("bad_request_id", err)
	}

	var seal kv.Seal
	if wanted != nil {
		seal = func(results []kv.Result) receipt.Sealed {
			return wanted.Seal(appendKVResponse(nil, operations, results))
		}
	}
	results, err := s.kv.DoWithReceipt(x.Context(), x.Tenant, operations, seal)
	if errors.Is(err, receipt.ErrUsed) || kv.DependsOnState(err) && s.receipts.IsUsed(x.Context(), wanted) {
		return errKVUsedID
	}
	if err != nil {
		return answerPrecondition(x, err)
	}
	return x.OK(func(dst []byte) []byte { return appendKVResponse(dst, operations, results) })
}

// errKVUsedID has the form of other unknown outcomes, but is not logged: nothing has failed.
var errKVUsedID = &feature.Error{
	Status: http.StatusInternalServerError, Code: "kv_error", Reason: usedID.Reason, Detail: usedID.Detail,
}

func appendKVResponse(dst []byte, operations []kv.Operation, results []kv.Result) []byte {
	return append(appendObjects(dst, `{"results":`, len(results), func(dst []byte, i int) []byte {
		return appendKVResult(appendCount(dst, `"index":`, int64(i)), &operations[i], &results[i])
	}), '}')
}

func (s *kvHandlers) runKVKey(kind kv.Kind) featureHandler {
	return func(x *web.Exchange, body []byte) (err error) {
		if x.R.URL.RawQuery != "" {
			return kvFamily.invalidf("no_query_string", "this route takes no query string; write a ? in a key as %%3F")
		}
		var fields object
		if len(body) > 0 {
			if fields, err = kvFamily.object(body); err != nil {
				return err
			}
		}
		if fields["op"] != nil || fields["ns"] != nil || fields["key"] != nil {
			return kvFamily.invalidf("field_in_path", "remove op, ns and key from the body: the method and path give them")
		}
		o, err := readKVOperation(string(kind), x.Names[0], x.Names[1], fields)
		if err != nil {
			return err
		}
		results, err := s.kv.Do(x.Context(), x.Tenant, []kv.Operation{o})
		if err != nil {
			return answerPrecondition(x, err)
		}
		if version := results[0].Row.Version; kind == kv.Get && version != 0 {
			x.W.Header().Set("ETag", `"`+strconv.FormatInt(version, 10)+`"`)
		}
		return x.OK(func(dst []byte) []byte {
			return append(appendKVResult(append(dst, `{"index":0`...), &o, &results[0]), '}')
		})
	}
}

// answerPrecondition responds to a failed required write, and returns any other error.
func answerPrecondition(x *web.Exchange, err error) error {
	var failed *kv.PreconditionError
	if !errors.As(err, &failed) {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		return append(appendPrecondition(append(dst, `{"ok":false,"reason":"kv_precondition"`...), failed, 0), '}')
	})
}

func appendPrecondition(dst []byte, failed *kv.PreconditionError, firstIndex int) []byte {
	dst = appendField(appendCount(dst, `,"failedIndex":`, int64(firstIndex+failed.Index)), `,"kvReason":`, failed.Reason)
	return appendKVValue(appendCount(dst, `,"version":`, failed.Row.Version), &failed.Row)
}

func appendKVValue(dst []byte, row *kv.Row) []byte {
	if row.Version == 0 {
		return append(dst, `,"value":null`...)
	}
	return append(append(dst, `,"value":`...), row.Value...)
}

func appendKVResult(dst []byte, o *kv.Operation, r *kv.Result) []byte {
	dst = appendField(dst, `,"op":`, string(o.Kind))
	switch {
	case o.Kind == kv.Get && r.Row.Version == 0:
		return appendField(dst, `,"found":false,"key":`, r.Row.Key)
	case o.Kind == kv.Get:
		return appendKVRow(append(dst, `,"found":true,`...), &r.Row)
	case o.Kind.Writes():
		dst = appendField(appendFlag(dst, `,"applied":`, r.Reason == ""), `,"key":`, r.Row.Key)
		return appendNonEmpty(appendCount(appendKVValue(dst, &r.Row), `,"version":`, r.Row.Version), `,"reason":`, r.Reason)
	}
	last := o.Range.After
	dst = appendObjects(dst, `,"rows":`, len(r.Rows), func(dst []byte, i int) []byte {
		last = r.Rows[i].Key
		return appendKVRow(dst, &r.Rows[i])
	})
	if o.Kind == kv.GetMany {
		return appendFlag(appendStrings(dst, `,"missing":`, r.Missing), `,"truncated":`, r.Truncated)
	}
	return appendPageEnd(dst, r.Truncated, last)
}

func appendKVRow(dst []byte, row *kv.Row) []byte {
	if dst = appendField(dst, `"key":`, row.Key); row.Value != nil {
		dst = append(append(dst, `,"value":`...), row.Value...)
	}
	dst = appendTime(appendCount(dst, `,"version":`, row.Version), `,"expiresAt":`, row.ExpiresAt)
	return appendTime(dst, `,"updatedAt":`, &row.UpdatedAt)
}

func (s *kvHandlers) listKVNamespaces(x *web.Exchange, _ []byte) error {
	namespaces, err := s.kv.Namespaces(x.Context(), x.Tenant)
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		return append(appendObjects(dst, `{"namespaces":`, len(namespaces), func(dst []byte, i int) []byte {
			return appendCount(appendField(dst, `"namespace":`, namespaces[i].Name), `,"keys":`, namespaces[i].Keys)
		}), '}')
	})
}

func (s *kvHandlers) listKV(x *web.Exchange, body []byte) error {
	fields, err := kvFamily.object(body)
	r := fieldReader{fields, err}
	o := kv.Operation{Kind: kv.GetPrefix, Namespace: r.text("namespace", "")}
	o.Range, err = readKVRange(fields)
	o.Range.IncludeExpired = r.flag("includeExpired")
	if err := cmp.Or(r.err, checkKVNamespace(o.Namespace), err); err != nil {
		return kvFamily.invalid("bad_body", err)
	}
	results, err := s.kv.Do(x.Context(), x.Tenant, []kv.Operation{o})
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		rows, size, last := results[0].Rows, 0, ""
		dst = appendObjects(dst, `{"rows":`, len(rows), func(dst []byte, i int) []byte {
			size, last = size+len(rows[i].Value), rows[i].Key
			return appendFlag(appendKVRow(dst, &rows[i]), `,"expired":`, rows[i].Expired)
		})
		return append(appendCount(appendPageEnd(dst, results[0].Truncated, last), `,"bytes":`, int64(size)), '}')
	})
}
