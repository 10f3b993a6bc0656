package api

import (
	"errors"
	"fmt"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
)

// family is the prefix of a feature's error codes.
type family string

// featureHandler responds or returns an error. The body is valid JSON, or empty.
type featureHandler func(x *web.Exchange, body []byte) error

type featureMethods map[string]featureHandler

// route returns a tenant's route whose errors have the family's form.
func (f family) route(pattern string, methods featureMethods) *web.Route {
	r := &web.Route{Pattern: pattern, Scoped: true, CatchAll: true, Methods: map[string]web.Handler{}}
	for method, handle := range methods {
		r.Methods[method] = func(x *web.Exchange) {
			b := x.ReadBody()
			if b == nil {
				return
			}
			defer b.Release()
			if err := jsonwire.Check(b.Data); err != nil && len(b.Data) > 0 {
				f.fail(x, f.invalid("bad_body", badBody(err)))
			} else if err := handle(x, b.Data); err != nil {
				f.fail(x, err)
			}
		}
	}
	if get := r.Methods[http.MethodGet]; get != nil {
		r.Methods[http.MethodHead] = get
	}
	return r
}

// invalid turns an error into a 400 with the given reason. It returns nil for nil.
func (f family) invalid(reason string, err error) error {
	if err == nil || errors.As(err, new(*feature.Error)) {
		return err
	}
	return &feature.Error{Status: http.StatusBadRequest, Code: string(f) + "_bad_request", Reason: string(f) + "_" + reason, Detail: err.Error()}
}

func (f family) invalidf(reason, format string, args ...any) error {
	return f.invalid(reason, fmt.Errorf(format, args...))
}

// fail responds with 503 only if nothing was applied.
func (f family) fail(x *web.Exchange, err error) {
	if x.LacksGrant(err) {
		return
	}
	var refusal *feature.Error
	if !errors.As(err, &refusal) {
		cause := broker.CauseOf(err)
		if x.FailUnreadable(cause) {
			return
		}
		refusal = &feature.Error{Status: http.StatusServiceUnavailable, Code: string(f) + "_unavailable", Reason: cause.Reason, Detail: cause.Error()}
		switch cause.Reason {
		case fault.OutcomeUnknown, fault.Internal, fault.DatabaseError, fault.Encryption:
			refusal.Status, refusal.Code = http.StatusInternalServerError, string(f)+"_error"
		}
		if !x.ClientGone() && cause.Reason != fault.MigrationRequired { // expected during an upgrade
			x.Logger().Warn("request failed", zap.String("code", "WG0508"), zap.String("route", x.Pattern),
				zap.Error(err))
		}
	}
	x.SuggestRetry(refusal.Status)
	if f == ephemeralFamily {
		x.Fail(refusal.Status, refusal.Detail, refusal.Code)
		return
	}
	x.Show(refusal.Status, refusal, nil)
}

// eachOperation reads an array of objects, or an object that holds it as "operations".
func (f family) eachOperation(body []byte, limit int, read func(object) error) error {
	if envelope, ok := objectOf(body); ok {
		if err := f.refuseTenant(envelope); err != nil {
			return err
		}
		if err := batchFields.check(envelope); err != nil {
			return f.invalid("bad_body", err)
		}
		body = envelope["operations"]
	}
	list, ok := arrayOf(body, limit)
	if !ok {
		return f.invalidf("bad_body", "%s operations must be an array", f)
	}
	if len(list) > limit {
		return f.invalidf("too_many_ops", "more than %d %s operations; split the request", limit, f)
	}
	for i, raw := range list {
		fields, err := f.object(raw)
		if err == nil {
			err = f.invalid("bad_op", read(fields))
		}
		var refusal *feature.Error
		if errors.As(err, &refusal) {
			refusal.Detail = fmt.Sprintf("%s operation %d: %s", f, i, refusal.Detail)
			return refusal
		}
	}
	return nil
}

func (f family) object(raw []byte) (object, error) {
	fields, ok := objectOf(raw)
	if !ok {
		return nil, f.invalidf("bad_body", "expected a JSON object")
	}
	return fields, f.refuseTenant(fields)
}

func (f family) refuseTenant(fields object) error {
	if fields["tenant"] != nil {
		return f.invalidf("tenant_not_an_input", "remove the tenant field: the header or token selects the tenant")
	}
	return nil
}

const defaultPage, maxFeaturePage = 100, 1000

func clampPage(limit int) int { return min(max(limit, 1), maxFeaturePage) }
