package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/feature"
	"waggle/internal/domain/switches"
)

var kvTimerSwitches = map[string]switches.Set{
	"kv": switches.KVDisabled, "timersSchedule": switches.TimerSchedulingDisabled, "timersFire": switches.TimerFiringDisabled,
}

func (s *kvHandlers) kvSwitchRoute() *web.Route {
	r := kvFamily.route("/api/v1/system/kv-timers", featureMethods{http.MethodGet: s.showKVSwitches, http.MethodPost: s.setKVSwitches})
	r.Scoped = false
	return r
}

func (s *kvHandlers) showKVSwitches(x *web.Exchange, _ []byte) error {
	disabled, usage := s.switches.Current(), feature.UsageOf(s.kv.Gate, s.timers.Gate)
	return x.OK(func(dst []byte) []byte {
		dst = appendFlag(dst, `{"kvEnabled":`, !disabled.Has(switches.KVDisabled))
		dst = appendFlag(dst, `,"timersScheduleEnabled":`, !disabled.Has(switches.TimerSchedulingDisabled))
		dst = appendFlag(dst, `,"timersFireEnabled":`, !disabled.Has(switches.TimerFiringDisabled))
		dst = appendCount(appendCount(dst, `,"quotaTenants":`, int64(usage.Tenants)), `,"quotaAgeMs":`, usage.Age.Milliseconds())
		return append(appendCount(dst, `,"quotaHot":`, int64(usage.Hot)), '}')
	})
}

func (s *kvHandlers) setKVSwitches(x *web.Exchange, body []byte) error {
	fields, _ := objectOf(body)
	r := fieldReader{object: fields}
	var disable, enable switches.Set
	for name, which := range kvTimerSwitches {
		if r.flag(name) {
			enable |= which
		} else if !isAbsent(fields[name]) {
			disable |= which
		}
	}
	if disable|enable == 0 {
		r.note(errors.New("set at least one of kv, timersSchedule and timersFire to true or false"))
	}
	if r.err != nil {
		return kvFamily.invalid("bad_body", r.err)
	}
	if err := s.switches.Change(x.Context(), disable, enable); err != nil {
		return err
	}
	return s.showKVSwitches(x, nil)
}
