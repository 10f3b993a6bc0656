package doctor

import "waggle/internal/domain/health"

// shared converts a finding of the checks that the dashboard and the alerts use too.
func shared(finding *health.Finding) Finding {
	return found(finding.Name, "%s", finding.Summary).with("%s", finding.Remedy)
}
