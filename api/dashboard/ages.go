package dashboard

import "waggle/client"

// jobCountsAge has the brokers store their counts of jobs, and must precede the request that reads those. It returns a
// suffix for their title, which is empty if they are current.
func (v *visit) jobCountsAge() string {
	report, err := v.client.Admin().Freshness(v.ctx, true)
	if err == nil && report.Collected {
		return ""
	}
	return v.metricsAgeOf(report, err)
}

// metricsAge returns a suffix for the title of figures that brokers store once per interval.
func (v *visit) metricsAge() string { return v.metricsAgeOf(v.client.Admin().Freshness(v.ctx, false)) }

func (v *visit) metricsAgeOf(report client.Freshness, err error) string {
	if !v.available(err) {
		return ", of unknown age"
	}
	return ", up to " + seconds(report.MetricsSeconds).Text + " old"
}

// statisticsAge completes a sentence about figures of the last statistics pass, such as "Sizes are".
func (v *visit) statisticsAge() string {
	report, err := v.client.Admin().Freshness(v.ctx, false)
	switch {
	case !v.available(err):
		return "of unknown age"
	case report.StatsAge < 0:
		return "not measured yet"
	}
	return seconds(report.StatsAge).Text + " old"
}
