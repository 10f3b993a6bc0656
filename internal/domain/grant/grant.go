// Package grant decides what a restricted credential may do, for HTTP, Kafka, SQS and the dashboard.
//
//	access, err := grant.Parse([]string{"consume:emails@mailers", "produce:receipts.*"})
//	...
//	err = access.Check(grant.ToConsume("emails", "billing")) // lacks the grant consume:emails@billing
//
// The caller names the queue that a request really touches, and confines the request to the credential's tenant.
// A decision reads no database and allocates nothing unless it refuses.
package grant

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// MaxGrants is the most grants of one credential.
	MaxGrants = 256
	// MaxBytes is the longest grant.
	MaxBytes = 1100
	// DefaultGroup is the group of consumers that name none.
	DefaultGroup = "__QUEUE_MODE__"
	// EveryGroup is the group of a need that only a grant for all groups meets.
	EveryGroup = "*"
	// Reason is the error code of a refusal.
	Reason = "missing_grant"
)

// Action is what a grant allows.
type Action uint8

// The actions. Manage includes Produce, Consume and Inspect.
const (
	Produce Action = 1 << iota
	Consume
	Inspect
	Manage
	KV
)

var actions = map[string]Action{"produce": Produce, "consume": Consume, "inspect": Inspect, "manage": Manage, "kv": KV}

// String returns the action's name in a grant.
func (a Action) String() string {
	for name, action := range actions {
		if action == a {
			return name
		}
	}
	return "unknown"
}

// pattern is a name, or a prefix followed by an asterisk.
type pattern string

func (p pattern) matches(name string) bool {
	if prefix, isPrefix := strings.CutSuffix(string(p), "*"); isPrefix {
		return strings.HasPrefix(name, prefix)
	}
	return name == string(p)
}

func (p pattern) validate(what string) error {
	if p == "" {
		return fmt.Errorf("the %s is empty; write a name, a prefix followed by *, or * for all", what)
	}
	if strings.Contains(string(p[:len(p)-1]), "*") {
		return fmt.Errorf("* is allowed only at the end of the %s", what)
	}
	return nil
}

// rule is one parsed grant.
type rule struct {
	text   string
	action Action
	name   pattern
	group  pattern
}

func parseRule(text string) (rule, error) {
	if len(text) > MaxBytes {
		return rule{}, fmt.Errorf("it is longer than %d bytes; use a prefix followed by *", MaxBytes)
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return rule{}, errors.New("it must be UTF-8 text without control characters")
	}

	verb, name, found := strings.Cut(text, ":")
	action, known := actions[verb]
	if !found || !known {
		return rule{}, errors.New("write ACTION:NAME, where ACTION is produce, consume, inspect, manage or kv")
	}

	parsed := rule{text: text, action: action, name: pattern(name), group: "*"}
	if at := strings.LastIndexByte(name, '@'); at >= 0 && action == Consume {
		parsed.name = pattern(name[:at])
		parsed.group = pattern(name[at+1:])
	}
	if err := parsed.name.validate("name"); err != nil {
		return rule{}, err
	}
	return parsed, parsed.group.validate("group")
}

// Parse reads grants of the form ACTION:PATTERN. If one is invalid, the error names it and the set allows nothing.
func Parse(texts []string) (Set, error) {
	if len(texts) == 0 {
		return Set{}, nil
	}
	if len(texts) > MaxGrants {
		return Set{}, fmt.Errorf("%d grants are more than %d; use a prefix followed by *", len(texts), MaxGrants)
	}

	rules := make([]rule, 0, len(texts))
	for _, text := range texts {
		parsed, err := parseRule(text)
		if err != nil {
			return Set{}, fmt.Errorf("invalid grant %.100q: %w", text, err)
		}
		if !slices.Contains(rules, parsed) {
			rules = append(rules, parsed)
		}
	}
	return Set{parsed: &rules}, nil
}
