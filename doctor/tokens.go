package doctor

import "strings"

// tokens finds brokers that may accept tokens issued for other applications.
func tokens(f *Facts) []Finding {
	var out []Finding
	for _, b := range f.Brokers {
		if b.Cluster != nil && len(b.Cluster.UncheckedClaims) > 0 {
			out = append(out, found("jwt-claims-unchecked", "%s uses a JWKS URL without checking %s, so it may accept other applications' tokens",
				b.URL, strings.Join(b.Cluster.UncheckedClaims, " or ")))
		}
	}
	return out
}
