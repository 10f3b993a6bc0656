package api

import "waggle/api/internal/web"

// showPaused is GET /api/v1/status/paused.
func (s *statisticsHandlers) showPaused(x *web.Exchange) {
	x.Marshal(s.reader.Paused(x.Context(), x.Tenant))
}

// showDeadLetterCounts is GET /api/v1/status/dead-letters.
func (s *statisticsHandlers) showDeadLetterCounts(x *web.Exchange) {
	x.Marshal(s.reader.DeadLetterCounts(x.Context(), x.Tenant))
}
