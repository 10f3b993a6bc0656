package doctor

import "waggle/internal/domain/health"

// spools finds acknowledged messages that are not in the database yet.
func spools(f *Facts) []Finding {
	var out []Finding
	reported := map[string]bool{}
	for _, b := range f.Brokers {
		for _, o := range b.OrphanedSpools {
			if !reported[o.ID] {
				reported[o.ID] = true
				out = append(out, shared(health.OrphanedSpool(o.Broker, o.Path)))
			}
		}
		if b.Cluster == nil || b.Cluster.Spool == nil {
			continue
		}
		s := b.Cluster.Spool
		state := health.Spool{
			Maintenance: s.Maintenance, WriteFailed: !s.Healthy, PendingMessages: s.PendingMessages,
			KeptFiles: s.KeptFiles, FailedMessages: s.FailedMessages, Bytes: s.Bytes, LimitBytes: s.LimitBytes,
		}
		for _, finding := range state.Check(b.URL) {
			out = append(out, shared(finding))
		}
	}
	return out
}
