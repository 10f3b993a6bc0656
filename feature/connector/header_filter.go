package connector

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"waggle/internal/lib/topicpattern"
)

// HeaderFilter selects the messages that a source stores.
type HeaderFilter struct {
	// Require holds rules that must all match.
	Require []HeaderRule `yaml:"require"`
	// Exclude holds rules of which none may match.
	Exclude []HeaderRule `yaml:"exclude"`
}

// HeaderRule applies one test to a header. If the header is repeated, its last value counts.
type HeaderRule struct {
	// Header is a name, in any case.
	Header string `yaml:"header" need:"*"`
	// Equals is the exact value.
	Equals *string `yaml:"equals"`
	// In lists exact values.
	In []string `yaml:"in"`
	// Matches is a pattern in which * stands for text without dots, and ** for any text.
	Matches *string `yaml:"matches"`
	// Exists must be true, and matches any value.
	Exists *bool `yaml:"exists"`

	pattern *topicpattern.Set
}

// Passes reports whether a message with these headers is to be stored. A nil filter passes all.
func (f *HeaderFilter) Passes(header http.Header) bool {
	if f == nil {
		return true
	}

	matches := func(rule HeaderRule) bool { return rule.match(header) }
	fails := func(rule HeaderRule) bool { return !rule.match(header) }
	return !slices.ContainsFunc(f.Require, fails) && !slices.ContainsFunc(f.Exclude, matches)
}

func (r HeaderRule) match(header http.Header) bool {
	values := header.Values(r.Header)
	if len(values) == 0 {
		values = valuesInAnyCase(header, r.Header)
	}
	if len(values) == 0 {
		return false
	}

	value := values[len(values)-1]
	switch {
	case r.Equals != nil:
		return value == *r.Equals
	case r.In != nil:
		return slices.Contains(r.In, value)
	case r.pattern != nil:
		return r.pattern.MatchString(value)
	}
	return true
}

// valuesInAnyCase finds a header whose name has no canonical form, as other brokers allow.
func valuesInAnyCase(header http.Header, name string) []string {
	for sent, values := range header {
		if strings.EqualFold(sent, name) {
			return values
		}
	}
	return nil
}

// checkHeaderFilter also compiles the patterns.
func (d *decoder) checkHeaderFilter(path string, f *HeaderFilter) {
	if f == nil {
		return
	}

	for i := range f.Require {
		d.checkHeaderRule(fmt.Sprintf("%s.require[%d]", path, i), &f.Require[i])
	}
	for i := range f.Exclude {
		d.checkHeaderRule(fmt.Sprintf("%s.exclude[%d]", path, i), &f.Exclude[i])
	}
}

func (d *decoder) checkHeaderRule(path string, r *HeaderRule) {
	tests := 0
	for _, given := range []bool{r.Equals != nil, r.In != nil, r.Matches != nil, r.Exists != nil} {
		if given {
			tests++
		}
	}
	d.require(tests == 1, path, "needs exactly one of equals, in, matches and exists")
	d.require(r.Exists == nil || *r.Exists, path+".exists",
		"must be true; for the opposite, move the rule between require and exclude")

	if r.Matches != nil {
		r.pattern = topicpattern.Compile(*r.Matches)
	}
}
