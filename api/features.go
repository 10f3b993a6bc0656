package api

import (
	"errors"
	"fmt"
	"net/http"

	"go.uber.org/zap"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
)

// features returns the routes of the optional parts that are present, by the name of their file in openapi/.
func (s *Server) features() map[string][]*route {
	present := map[string][]*route{}
	if s.parts.Ephemeral != nil {
		present["ephemeral"] = s.ephemeralRoutes()
	}
	if s.hasRiders() {
		present["kv"], present["timers"] = s.kvRoutes(), s.timerRoutes()
	}
	if s.parts.Audit != nil {
		present["audit"] = s.auditRoutes()
	}
	if s.parts.Schedules != nil {
		present["schedules"] = s.scheduleRoutes()
	}
	if s.parts.APIKeys != nil {
		present["api_keys"] = s.apiKeyRoutes()
	}
	if s.parts.Declarations != nil {
		present["declarations"] = s.declarationRoutes()
	}
	if s.parts.Compaction != nil {
		present["keys"] = s.keyRoutes()
	}
	if s.parts.Jobs != nil {
		present["jobs"] = s.jobRoutes()
	}
	if s.parts.Tasks != nil {
		present["tasks"] = s.taskRoutes()
	}
	if s.parts.Steps != nil {
		present["steps"] = s.stepRoutes()
	}
	if s.parts.Steps != nil && s.parts.Tasks != nil && s.parts.Jobs != nil && s.parts.Timers != nil {
		present["copy"] = s.copyRoutes()
	}
	if s.parts.Flows != nil {
		present["flows"] = s.flowRoutes()
	}
	if s.parts.Connectors != nil {
		present["connectors"] = s.connectorRoutes()
	}
	if s.parts.Activity != nil {
		present["activity"] = s.activityRoutes()
	}
	if s.parts.GroupActivity != nil {
		present["group_activity"] = s.groupActivityRoutes()
	}
	if s.parts.Freshness != nil {
		present["freshness"] = s.freshnessRoutes()
	}
	if _, ok := s.parts.Reads.(backlogReader); ok {
		present["backlog"] = s.backlogRoutes()
	}
	if s.parts.WorkerFilters != nil {
		present["worker_filters"] = s.workerFilterRoutes()
	}
	if s.parts.DeadLetters != nil {
		present["dead_letter"] = append(s.deadLetterRoutes(), s.deadLetterSearchRoutes()...)
	}
	if s.parts.Messages != nil {
		present["message_by_id"] = s.messageByIDRoutes()
	}
	return present
}

func (s *Server) hasRiders() bool { return s.parts.KV != nil && s.parts.Timers != nil }

// family is the prefix of a feature's error codes.
type family string

// featureHandler responds or returns an error. The body is valid JSON, or empty.
type featureHandler func(x *exchange, body []byte) error

type featureMethods map[string]featureHandler

// route returns a tenant's route whose errors have the family's form.
func (f family) route(pattern string, methods featureMethods) *route {
	r := &route{pattern: pattern, scoped: true, catchAll: true, methods: map[string]handler{}}
	for method, handle := range methods {
		r.methods[method] = func(x *exchange) {
			b := x.readBody()
			if b == nil {
				return
			}
			defer b.release()
			if err := checkJSON(b.data); err != nil && len(b.data) > 0 {
				f.fail(x, f.invalid("bad_body", badBody(err)))
			} else if err := handle(x, b.data); err != nil {
				f.fail(x, err)
			}
		}
	}
	if get := r.methods[http.MethodGet]; get != nil {
		r.methods[http.MethodHead] = get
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
func (f family) fail(x *exchange, err error) {
	if x.lacksGrant(err) {
		return
	}
	var refusal *feature.Error
	if !errors.As(err, &refusal) {
		cause := broker.CauseOf(err)
		if x.failUnreadable(cause) {
			return
		}
		refusal = &feature.Error{Status: http.StatusServiceUnavailable, Code: string(f) + "_unavailable", Reason: cause.Reason, Detail: cause.Error()}
		switch cause.Reason {
		case fault.OutcomeUnknown, fault.Internal, fault.DatabaseError, fault.Encryption:
			refusal.Status, refusal.Code = http.StatusInternalServerError, string(f)+"_error"
		}
		if !x.clientGone() && cause.Reason != fault.MigrationRequired { // expected during an upgrade
			x.server.logger.Warn("request failed", zap.String("code", "WG0508"), zap.String("route", x.pattern), zap.Error(err))
		}
	}
	x.suggestRetry(refusal.Status)
	if f == ephemeralFamily {
		x.fail(refusal.Status, refusal.Detail, refusal.Code)
		return
	}
	x.show(refusal.Status, refusal, nil)
}

func (x *exchange) suggestRetry(status int) {
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		x.w.Header().Set("Retry-After", "1")
	}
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

func (x *exchange) ok(fill func(dst []byte) []byte) error {
	x.answer(http.StatusOK, fill)
	return nil
}
