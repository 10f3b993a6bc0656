package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/pg/cluster"
)

// reach finds brokers that do not answer, are not well, or have gone.
func reach(f *Facts) []Finding {
	var out []Finding
	for _, b := range f.Brokers {
		var refused *client.Error
		switch {
		case b.Err == nil:
		case b.Code != "":
			out = append(out, found("broker-unhealthy", "%s is not ready: %s", b.URL, b.Reason).
				with("Check its log for what it is waiting for, and run `waggle explain %s` for the remedy.", b.Code))
		case errors.As(b.Err, &refused):
			out = append(out, found("broker-unhealthy", "%s is unhealthy: %s", b.URL, complaint(&b, refused)))
		case errors.Is(b.Err, context.DeadlineExceeded):
			out = append(out, found("broker-unreachable", "%s timed out after %v: the broker is hung or the network is dropping packets", b.URL, brokerPatience).
				with("Restart the broker if its process is running; otherwise check the network path."))
		default:
			out = append(out, found("broker-unreachable", "%s does not respond: %v", b.URL, b.Err))
		}
	}
	live := f.live()
	return append(append(out, unasked(f, live)...), lost(f, live)...)
}

// unasked finds brokers that nobody could ask from here. Without an answer of any broker there is no telling who is who.
func unasked(f *Facts, live []liveBroker) []Finding {
	asked := f.asked()
	var others, urls []string
	for _, b := range f.Brokers {
		urls = append(urls, b.URL)
	}
	for _, b := range live {
		if !asked[b.name] && !asked[b.url] {
			others, urls = append(others, b.name), append(urls, b.url)
		}
	}
	if len(others) == 0 || !slices.ContainsFunc(f.Brokers, func(b BrokerFacts) bool { return b.Cluster != nil }) {
		return nil
	}
	finding := found("broker-not-asked", "%s %s alive but could not be queried from this host", strings.Join(others, ", "), isOrAre(others, "is", "are"))
	if all := strings.Join(urls, ","); !strings.Contains(all, "https:") { // which a token must not leave
		finding = finding.with("Run this command on the brokers' network, or list every broker by an address reachable from this host: --url %s", all)
	}
	return []Finding{finding}
}

// complaint is what /health says of the database, or whatever else a broker, or a proxy before it, answers.
func complaint(b *BrokerFacts, refused *client.Error) string {
	if b.Reason != "" {
		return "it cannot write to the database (" + b.Reason + ")"
	}
	if b.Database != "" {
		return "its database is " + b.Database
	}
	return fmt.Sprintf("status %d %s", refused.Status, refused.Message)
}

// lost finds brokers that went without a word and did not come back under their name. The others notice it within seconds and forget
// it after a minute; the registry remembers them for longer.
func lost(f *Facts, live []liveBroker) []Finding {
	var out []Finding
	present := map[string]bool{}
	for _, b := range live {
		present[b.name] = true
	}
	check := func(b health.Broker) {
		if finding := b.Check(); finding != nil && !present[b.Name] {
			present[b.Name] = true // once is enough
			out = append(out, shared(finding))
		}
	}
	if f.Database != nil {
		for _, b := range f.Database.Registry {
			check(health.Broker{Name: b.Name, Address: b.HTTP, SeenAgo: b.SeenAgo, Responds: f.hears(b)})
		}
	}
	for _, b := range f.Brokers {
		for _, m := range b.Members {
			check(health.Broker{Name: m.Name, Address: m.Address, Dead: m.State == "dead"})
		}
	}
	return out
}

// hears tells whether a broker lives although it has lost its database: it answers us, or another broker.
func (f *Facts) hears(b cluster.Broker) bool {
	tried := f.probeOf(b.StartID.String(), httpFlag)
	if tried.healthy || tried.alive && tried.err == nil && !tried.misdirected {
		return true
	}
	return slices.ContainsFunc(f.Brokers, func(asked BrokerFacts) bool {
		return b.HTTP == "" || asked.URL == b.HTTP && !asked.unreachable() || slices.ContainsFunc(asked.Members, func(m client.MeshMember) bool {
			return m.StartID == b.StartID.String() && m.State == "alive"
		})
	})
}

// versions finds an upgrade that is under way, or was forgotten.
func versions(f *Facts) []Finding {
	byVersion := map[string][]string{}
	for _, b := range f.live() {
		byVersion[b.version] = append(byVersion[b.version], b.name)
	}
	if len(byVersion) < 2 {
		return nil
	}
	var parts []string
	for version, names := range byVersion {
		parts = append(parts, fmt.Sprintf("%s on %s", version, strings.Join(names, ", ")))
	}
	slices.Sort(parts)
	return []Finding{found("mixed-versions", "brokers run different versions: %s", strings.Join(parts, "; "))}
}

// clockTolerance is above what a slow answer and a clock cut to seconds can feign.
const clockTolerance = 5 * time.Second

// clocks compares everybody's clock with that of this machine.
func clocks(f *Facts) []Finding {
	var out []Finding
	compare := func(who string, ahead time.Duration) {
		way := "ahead of"
		if ahead < 0 {
			way = "behind"
		}
		if ahead.Abs() > clockTolerance {
			out = append(out, found("clock-skew", "the clock of %s is %v %s this machine's", who, ahead.Abs().Round(time.Second), way))
		}
	}
	for _, b := range f.Brokers {
		compare(b.URL, b.Ahead)
	}
	if f.Database != nil {
		compare("the database", f.Database.Ahead)
	}
	return out
}

func isOrAre(names []string, one, many string) string {
	if len(names) == 1 {
		return one
	}
	return many
}
