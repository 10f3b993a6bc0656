package api

import (
	"math"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/jsonwire"
)

const defaultExtendSeconds = 60

// extend is POST /api/v1/lease/:leaseId/extend.
func (s *Server) extend(x *exchange) {
	b := x.readBody()
	if b == nil {
		return
	}
	seconds := extendSeconds(b.data)
	progress, err := readProgress(b.data)
	b.release()
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	lease := x.names[0]
	result, cancelled, err := s.extendLease(x, lease, seconds, progress)
	if x.lacksGrant(err) {
		return
	}
	if err != nil {
		s.logger.Warn("renew failed", zap.String("code", "WG0501"), zap.String("request_id", x.requestID()), zap.Error(err))
		x.failServer(failureText("renew failed", err), err)
		return
	}
	x.answer(http.StatusOK, func(dst []byte) []byte {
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

// extendSeconds reads the body leniently, as the contract wants it: whatever is not an object with a whole number of
// seconds means the default. The least is 1.
func extendSeconds(data []byte) int {
	seconds := int64(defaultExtendSeconds)
	var scanner jsonwire.Scanner
	scanner.Reset(data)
	scanner.BeginObject()
	for key, ok := scanner.NextKey(); ok; key, ok = scanner.NextKey() {
		if string(key) == "seconds" && !scanner.Null() {
			seconds, _ = scanner.Int()
			continue
		}
		scanner.Raw()
	}
	if scanner.End() != nil {
		return defaultExtendSeconds
	}
	return int(min(max(seconds, 1), math.MaxInt32))
}
