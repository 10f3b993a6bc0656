package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/cron"
)

const (
	scheduleFamily family = "schedules"

	maxScheduleName = 256
)

// scheduleFields includes the read-only fields, so that a response can be sent back.
var scheduleFields = []string{
	"cron", "timezone", "queue", "partition", "payload", "catchUp", "paused", "key", "headers", "schemaVersion",
	"payloadBase64", "wire", "name", "nextAt", "lastAt", "failedTicks", "lastError", "pausedReason", "createOnly",
	"lastManualAt",
}

// scheduleHandlers manages schedules.
type scheduleHandlers struct {
	schedules *cron.Service
}

func (s *scheduleHandlers) scheduleRoutes() []*web.Route {
	named := func(handle featureHandler) featureHandler {
		return func(x *web.Exchange, body []byte) error {
			if name := x.Names[0]; len(name) > maxScheduleName || checkName("name", name) != nil {
				return scheduleFamily.invalidf("bad_name", "name must be at most %d bytes of UTF-8 without control characters", maxScheduleName)
			}
			return handle(x, body)
		}
	}
	return []*web.Route{
		scheduleFamily.route("/api/v1/schedules", featureMethods{http.MethodGet: s.listSchedules}),
		scheduleFamily.route("/api/v1/schedules/:name/run", featureMethods{http.MethodPost: named(s.runSchedule)}),
		scheduleFamily.route("/api/v1/schedules/:name", featureMethods{
			http.MethodGet: named(s.showSchedule), http.MethodPut: named(s.putSchedule), http.MethodDelete: named(s.deleteSchedule),
		}),
	}
}

func (s *scheduleHandlers) putSchedule(x *web.Exchange, body []byte) error {
	fields, err := scheduleFamily.object(body)
	if err != nil {
		return err
	}
	d, err := readSchedule(x.Names[0], fields)
	if err != nil {
		return scheduleFamily.invalid("bad_body", err)
	}
	schedule, err := s.schedules.Put(x.Context(), x.Tenant, x.ProducerSub, d)
	if err != nil {
		return err
	}
	return answerSchedule(x, schedule, d.Message)
}

func readSchedule(name string, fields object) (d cron.Definition, err error) {
	r := fieldReader{object: fields}
	for name := range fields {
		if !slices.Contains(scheduleFields, name) { // a misspelled timezone would fire at the wrong time
			r.note(fmt.Errorf("unknown field %.64q; the fields are %s", name, strings.Join(scheduleFields, ", ")))
		}
	}
	d = cron.Definition{
		Name: name, Cron: r.text("cron", ""), Timezone: cmp.Or(r.text("timezone", ""), "UTC"),
		CatchUp: keyword(r.text("catchUp", "last")),
		Paused:  r.flag("paused"), CreateOnly: r.flag("createOnly"), Message: r.destination(),
		KeepPause: isAbsent(fields["paused"]),
	}
	if r.err != nil {
		return d, r.err
	}
	d.Message.Payload, err = optionalPayload(d.Message.Metadata, fields["payload"], fields["payloadBase64"])
	return d, err
}

func (s *scheduleHandlers) showSchedule(x *web.Exchange, _ []byte) error {
	schedule, message, err := s.schedules.Get(x.Context(), x.Tenant, x.Names[0])
	if err != nil {
		return err
	}
	return answerSchedule(x, schedule, message)
}

func answerSchedule(x *web.Exchange, schedule *cron.Schedule, message broker.PushItem) error {
	return x.OK(func(dst []byte) []byte {
		dst = appendMetadata(appendSchedule(append(dst, '{'), schedule), message.Metadata)
		dst = appendData(append(dst, `,"payload":`...), message.Metadata, message.Payload)
		return append(dst, '}')
	})
}

func appendSchedule(dst []byte, s *cron.Schedule) []byte {
	dst = appendField(appendField(appendField(dst, `"name":`, s.Name), `,"cron":`, s.Cron), `,"timezone":`, s.Timezone)
	dst = appendNullable(appendField(dst, `,"queue":`, s.Queue), `,"partition":`, s.Partition)
	dst = appendFlag(appendField(dst, `,"catchUp":`, s.CatchUp), `,"paused":`, s.NextAt == nil)
	dst = appendNonEmpty(dst, `,"pausedReason":`, s.Hold.Reason.Explain())
	if s.FailedTicks > 0 {
		dst = appendCount(dst, `,"failedTicks":`, s.FailedTicks)
	}
	dst = appendNonEmpty(dst, `,"lastError":`, s.LastError)
	if s.LastManualAt != nil {
		dst = appendTime(dst, `,"lastManualAt":`, s.LastManualAt)
	}
	return appendTime(appendTime(dst, `,"nextAt":`, s.NextAt), `,"lastAt":`, s.LastAt)
}

func (s *scheduleHandlers) listSchedules(x *web.Exchange, _ []byte) error {
	q := parseQuery(x.R.URL.RawQuery)
	after := q.loose("after")
	if err := checkName("after", after); err != nil {
		return scheduleFamily.invalid("bad_name", err)
	}
	schedules, truncated,
		err := s.schedules.List(x.Context(), x.Tenant, after, clampPage(q.looseNumber("limit", maxFeaturePage)))
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		dst = appendObjects(dst, `{"schedules":`, len(schedules), func(dst []byte, i int) []byte {
			after = schedules[i].Name
			return appendSchedule(dst, schedules[i])
		})
		return append(appendPageEnd(dst, truncated, after), '}')
	})
}

func (s *scheduleHandlers) deleteSchedule(x *web.Exchange, _ []byte) error {
	existed, err := s.schedules.Delete(x.Context(), x.Tenant, x.Names[0])
	if err != nil {
		return err
	}
	return x.OK(func(dst []byte) []byte {
		return append(appendFlag(appendField(dst, `{"name":`, x.Names[0]), `,"deleted":`, existed), '}')
	})
}

func (s *scheduleHandlers) runSchedule(x *web.Exchange, _ []byte) error {
	result, err := s.schedules.RunNow(x.Context(), x.Tenant, x.ProducerSub, x.Names[0])
	if err != nil {
		return err
	}
	return answerTimerResult(x, result)
}
