package doctor

import (
	"slices"
	"strings"
)

// tokens finds brokers that lack authentication, or that may accept tokens issued for other applications.
func tokens(f *Facts) []Finding {
	out := slices.Concat(mixedAuthentication(f), ignoredTenantClaim(f))
	for _, b := range f.Brokers {
		if b.Cluster != nil && len(b.Cluster.UncheckedClaims) > 0 {
			out = append(out, found("jwt-claims-unchecked",
				"%s uses a JWKS URL without checking %s, so it may accept other applications' tokens",
				b.URL, strings.Join(b.Cluster.UncheckedClaims, " or ")))
		}
	}
	return out
}

// mixedAuthentication finds brokers that differ in --api-keys or in whether they accept the examiner's credential, and
// those that ignore the cluster's keys.
func mixedAuthentication(f *Facts) []Finding {
	withKeys := slices.IndexFunc(f.Brokers, func(b BrokerFacts) bool { return b.Cluster != nil && b.Cluster.APIKeys })
	refusing := slices.IndexFunc(f.Brokers, func(b BrokerFacts) bool { return b.refusal != "" })

	var out []Finding
	for _, b := range f.Brokers {
		switch {
		case b.Cluster == nil:
		case withKeys >= 0 && !b.Cluster.APIKeys:
			out = append(out, found("authentication-mixed", "%s runs without --api-keys, but %s runs with it",
				b.URL, f.Brokers[withKeys].URL))
		case b.Cluster.IgnoresAPIKeys && refusing < 0:
			out = append(out, found("authentication-mixed",
				"%s serves requests without credentials, although the cluster has API keys", b.URL))
		case refusing >= 0:
			out = append(out, found("authentication-mixed", "%s serves a request that %s refuses (%s)",
				b.URL, f.Brokers[refusing].URL, f.Brokers[refusing].refusal))
		}
	}
	return out
}

// ignoredTenantClaim finds brokers that accept JWTs without confining them to a tenant, although another one does.
func ignoredTenantClaim(f *Facts) []Finding {
	var confining, ignoring []string
	for _, b := range f.Brokers {
		switch {
		case b.Cluster == nil || b.Cluster.TenantClaim == nil:
		case *b.Cluster.TenantClaim == "":
			ignoring = append(ignoring, b.URL)
		default:
			confining = append(confining, b.URL)
		}
	}
	if len(confining) == 0 {
		return nil
	}

	var out []Finding
	for _, url := range ignoring {
		out = append(out, found("authentication-mixed", "%s runs without --jwt-tenant-claim, but %s runs with it, "+
			"so a tenant's token can act there for the default tenant and the cluster", url, confining[0]))
	}
	return out
}
