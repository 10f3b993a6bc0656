package doctor

import "cmp"

// connectors finds stuck outboxes, failing connectors and brokers with different files.
func connectors(f *Facts) (out []Finding) {
	var first *BrokerFacts
	for _, b := range f.Brokers {
		if b.Connectors == nil {
			continue
		}
		if first = cmp.Or(first, &b); b.Connectors.Fingerprint != first.Connectors.Fingerprint {
			out = append(out, found("connectors-differ", "%s and %s have different connectors files", first.URL, b.URL))
		}
		for _, c := range b.Connectors.Connectors {
			if c.LastError != "" {
				out = append(out, found("connector-stuck", "%s %s fails on %s: %s", c.Kind, c.Name, b.URL, c.LastError))
			} else if first == &b && (c.OldestSeconds > 60 || c.FailedRows > 0) {
				out = append(out, found("connector-stuck", "outbox %s has %d failed rows, and its oldest due row has waited %.0f s", c.Name, c.FailedRows, c.OldestSeconds))
			}
		}
	}
	return out
}
