package api

import (
	"math"
	"net/http"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
)

const defaultExtendSeconds = 60

// extend is POST /api/v1/lease/:leaseId/extend.
func (s *consumerHandlers) extend(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	seconds, ignored := extendSeconds(b.Data)
	progress, err := readProgress(b.Data)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	if !x.Accept(ignored) {
		return
	}

	lease := x.Names[0]
	result, cancelled, err := s.extendLease(x, lease, seconds, progress)
	if x.LacksGrant(err) {
		return
	}
	if err != nil {
		x.Logger().Warn("renew failed", zap.String("code", "WG0501"), zap.String("request_id", x.RequestID()),
			zap.Error(err))
		x.FailServer(web.FailureText("renew failed", err), err)
		return
	}
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendField(dst, `{"leaseId":`, lease)
		dst = appendFlag(dst, `,"success":`, result.Renewed > 0)
		dst = appendCount(dst, `,"renewed":`, int64(result.Renewed))
		for _, name := range [...]string{"newExpiresAt", "expiresAt", "lease_expires_at"} { // one per generation of clients
			dst = append(dst, `,"`...)
			dst = append(dst, name...)
			dst = append(dst, `":`...)
			if result.Renewed > 0 {
				dst = jsonwire.AppendMicros(dst, result.ExpiresAt)
			} else {
				dst = append(dst, "null"...)
			}
		}
		return append(appendCancelled(dst, cancelled), '}')
	})
}

// extendSeconds returns at least 1. Like Queen, it takes an invalid body or value for the default.
func extendSeconds(data []byte) (int, *web.IgnoredError) {
	fields, isObject := objectOf(data)
	raw := fields["seconds"]
	if !isObject || isAbsent(raw) {
		return defaultExtendSeconds, nil
	}

	seconds, err := strconv.ParseInt(string(raw), 10, 64)
	if err != nil {
		return defaultExtendSeconds, web.InvalidValue("seconds", string(raw), "a whole number")
	}
	return int(min(max(seconds, 1), math.MaxInt32)), nil
}
