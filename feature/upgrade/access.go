package upgrade

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"waggle/internal/lib/browser"
	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// closedFrom is the first release whose brokers expose nothing without a credential or an opt-out.
const closedFrom = "0.8.0"

// checkFirst is the remedy for what only the brokers' own settings can show.
const checkFirst = "`waggle serve --check` of the new build, with the brokers' settings, shows what they would refuse"

// Access is what is known of the brokers' authentication. Gather fills in only HasKeys.
type Access struct {
	// HasKeys says that the database has API keys.
	HasKeys bool
	// Anonymous says, by a broker's name, whether it serves a request without a credential. One that did not respond
	// has no entry.
	Anonymous map[string]bool
	// UncheckedClaims are those that a broker with a JWKS URL does not check, unless the new ones may do the same.
	UncheckedClaims []string
	// OpenSources are the HTTP sources that have no auth, and that the new brokers do not list as public.
	OpenSources []string
	// ConnectorErrors are the reasons why this build refuses the connectors file, where the plan is made.
	ConnectorErrors []string

	// AllowAnonymous, PublicMetrics and StrictQueen are settings of the new brokers.
	AllowAnonymous, PublicMetrics, StrictQueen bool
}

// OpenBrokers returns the live brokers whose release has open defaults, if the target's are closed.
func (f *Facts) OpenBrokers(target Target) []schema.Member {
	if compat.Compare(target.release(), closedFrom) < 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.Status.Brokers), func(m schema.Member) bool {
		return compat.Compare(releaseOf(m.Knows, m.Version), closedFrom) >= 0
	})
}

// closesDefaults reports whether the plan replaces brokers that have open defaults. Of stopped brokers, the schema
// tells only that no later release has run.
func (p *planner) closesDefaults() bool {
	if p.Rollback || p.at.Current == 0 || compat.Compare(p.target.release(), closedFrom) < 0 {
		return false
	}
	return len(p.OpenBrokers(p.target)) > 0 || len(p.Status.Brokers) == 0 && len(p.atStart) > 0
}

// checkAccess names the settings with which the target's brokers would not start, or would refuse today's requests.
func (p *planner) checkAccess() {
	if !p.closesDefaults() {
		return
	}

	p.checkConnectors()

	isUnknown := len(p.Status.Brokers) == 0
	var anonymous []schema.Member
	var authenticates bool
	for _, m := range p.OpenBrokers(p.target) {
		isAnonymous, responded := p.Access.Anonymous[m.Name]
		switch {
		case !responded:
			isUnknown = true
		case isAnonymous:
			anonymous = append(anonymous, m)
		default:
			authenticates = true
		}
	}

	if !p.Access.AllowAnonymous && (isUnknown || len(anonymous) > 0) {
		p.checkAnonymous(anonymous)
	}
	if isUnknown || authenticates {
		p.checkAuthenticated(authenticates)
	}
}

// checkConnectors only warns, because the brokers may have variables and files that this command lacks.
func (p *planner) checkConnectors() {
	notice := Notice{
		Name:   "connectors",
		Text:   fmt.Sprintf("Brokers of %s would not start with the connectors file as it reads here", p.To),
		Remedy: "Correct these settings, unless only this command lacks a variable or file. " + checkFirst,
	}
	for _, text := range p.Access.ConnectorErrors {
		notice.Items = append(notice.Items, Item{Text: text})
	}
	if len(notice.Items) > 0 {
		p.warn(notice)
	}
}

func (p *planner) checkAnonymous(anonymous []schema.Member) {
	notice := Notice{
		Name: "anonymous",
		Text: fmt.Sprintf("Without authentication, a broker of %s serves only its own machine, "+
			"and no database that has API keys", p.To),
		Remedy: "To keep such brokers open, set WAGGLE_ALLOW_ANONYMOUS=true for them and for this command. " +
			"Earlier releases only warn of that variable",
	}
	for _, m := range anonymous {
		if p.Access.HasKeys {
			notice.Items = append(notice.Items, Item{Text: fmt.Sprintf("broker %q ignores the API keys", m.Name)})
		} else if !p.Access.StrictQueen && isBeyondLoopback(m.HTTP) {
			notice.Items = append(notice.Items, Item{Text: fmt.Sprintf("broker %q is open at %s", m.Name, m.HTTP)})
		}
	}

	if len(notice.Items) > 0 {
		p.block(notice)
		return
	}
	notice.Remedy += ". " + checkFirst
	p.warn(notice)
}

func isBeyondLoopback(address string) bool {
	parsed, err := url.Parse(address)
	return err == nil && !browser.IsLoopback(parsed.Hostname())
}

// checkAuthenticated has obstacles only if a broker is known to authenticate.
func (p *planner) checkAuthenticated(isCertain bool) {
	const (
		sources = "an HTTP source needs `auth`, or its name in WAGGLE_PUBLIC_SOURCES"
		claims  = "a JWKS URL needs --jwt-issuer and --jwt-audience, or WAGGLE_JWT_ALLOW_UNCHECKED_CLAIMS=true"
		refuses = "The new brokers would not start: "
	)
	if isCertain && len(p.Access.OpenSources) > 0 {
		p.block(Notice{
			Name: "credentials", Text: refuses + sources, Remedy: "Set the variable for this command too",
			Items: []Item{{Text: "without auth: " + strings.Join(p.Access.OpenSources, ", ")}},
		})
	}
	if len(p.Access.UncheckedClaims) > 0 {
		p.block(Notice{
			Name: "credentials", Text: refuses + claims, Remedy: "Set the variable for this command too",
			Items: []Item{{Text: "not checked: " + strings.Join(p.Access.UncheckedClaims, ", ")}},
		})
	}

	notice := Notice{
		Name: "credentials", Text: fmt.Sprintf("With authentication, brokers of %s protect more", p.To),
		Remedy: checkFirst, Items: []Item{{Text: sources}, {Text: claims}},
	}
	if !p.Access.PublicMetrics && !p.Access.StrictQueen {
		const metrics = "Prometheus needs an operator's read-only credential, or WAGGLE_PUBLIC_METRICS=true"
		notice.Items = append(notice.Items, Item{Text: metrics})
	}
	p.warn(notice)
}
