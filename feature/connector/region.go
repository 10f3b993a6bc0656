package connector

import (
	"cmp"
	"net/url"
	"regexp"
	"strings"
)

// awsDomains has the domain of each AWS partition by the prefix of its regions, as in partitions.json of the AWS SDKs.
// All other regions, including those of GovCloud, are in amazonaws.com.
var awsDomains = map[string]string{
	"cn-":      "amazonaws.com.cn",
	"eusc-":    "amazonaws.eu",
	"us-iso-":  "c2s.ic.gov",
	"us-isob-": "sc2s.sgov.gov",
	"eu-isoe-": "cloud.adc-e.uk",
	"us-isof-": "csp.hci.ic.gov",
}

// regionalHost matches the ordinary, FIPS, dual-stack and PrivateLink hosts of Amazon S3. Its groups are the region and
// the domain.
var regionalHost = regexp.MustCompile(
	`(?:^|\.)s3(?:-fips)?[.-](?:dualstack\.)?([a-z]+(?:-[a-z]+)+-\d+)\.(?:vpce\.)?([a-z0-9.-]+)$`)

// AWSDomain returns the domain of a region's hosts, also for a region that does not exist yet.
func AWSDomain(region string) string {
	for prefix, domain := range awsDomains {
		if strings.HasPrefix(region, prefix) {
			return domain
		}
	}
	return "amazonaws.com"
}

// SigningRegion returns region, or else the one that an endpoint at Amazon names, or else us-east-1.
func (a *Archive) SigningRegion() string { return cmp.Or(a.Region, a.endpointRegion(), "us-east-1") }

// endpointRegion is empty unless endpoint is a regional host of Amazon S3.
func (a *Archive) endpointRegion() string {
	endpoint, err := url.Parse(strings.ToLower(a.Endpoint))
	if err != nil {
		return ""
	}

	match := regionalHost.FindStringSubmatch(endpoint.Hostname())
	if match == nil || match[2] != AWSDomain(match[1]) {
		return ""
	}
	return match[1]
}
