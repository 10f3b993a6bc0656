package doctor

// spools finds acknowledged messages that are not in the database yet.
func spools(f *Facts) []Finding {
	var out []Finding
	reported := map[string]bool{}
	for _, b := range f.Brokers {
		for _, o := range b.OrphanedSpools {
			if !reported[o.ID] {
				reported[o.ID] = true
				out = append(out, found("spool-orphaned", "%s has stopped and may have left messages in %q", o.Broker, o.Path))
			}
		}
		if b.Cluster == nil || b.Cluster.Spool == nil {
			continue
		}
		s := b.Cluster.Spool
		if s.Maintenance {
			out = append(out, found("spool-pending", "%s is in push maintenance and has %d spooled messages", b.URL, s.PendingMessages))
		} else if s.PendingMessages > 0 {
			out = append(out, found("spool-pending", "%s has %d spooled messages waiting for replay", b.URL, s.PendingMessages))
		}
		if s.KeptFiles > 0 {
			out = append(out, found("spool-kept", "%s could not replay %d spool files with at least %d messages", b.URL, s.KeptFiles, s.FailedMessages))
		}
		if !s.Healthy {
			out = append(out, found("spool-full", "%s cannot write to its spool, which holds %d of %d bytes", b.URL, s.Bytes, s.LimitBytes))
		}
	}
	return out
}
