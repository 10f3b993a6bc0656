// Package address renders a Kafka topic, a NATS subject or a RabbitMQ routing key from a message.
//
// A template is text with placeholders, such as
//
//	orders.{{ payload.region | default eu }}.{{ topic }}
//
// A value is never escaped, shortened or replaced: one that the other system would interpret is an error.
package address

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	maxTemplateBytes = 1024
	// maxPlaceholders and maxPathSteps bound how often a payload is scanned.
	maxPlaceholders, maxPathSteps = 16, 16

	opening, closing = "{{", "}}"
	knownNames       = "topic, key, queue, partition, headers.NAME, payload.PATH and data.PATH"
)

var (
	placeholderName = regexp.MustCompile(`^[^\s{}\[\]"'*]+$`)
	defaultClause   = regexp.MustCompile(`^default\s+(?:"([^"]*)"|'([^']*)'|([^\s"'|{}]+))$`)
)

// Template is a compiled address. It is safe for concurrent use.
type Template struct {
	kind  *Kind
	parts []part
}

// part is literal text, or a placeholder.
type part struct {
	// name is the placeholder's name as written. It is empty for literal text.
	name string
	// text is the literal text, or the placeholder's default.
	text       string
	hasDefault bool
	// header is set for headers.NAME, and path for payload.PATH.
	header string
	path   []string
}

// IsTemplate reports whether text has a placeholder, or the start of one.
func IsTemplate(text string) bool { return strings.Contains(text, opening) }

// Parse compiles a template. It refuses one from which no message could get a valid address.
func Parse(kind *Kind, text string) (*Template, error) {
	if len(text) > maxTemplateBytes {
		return nil, fmt.Errorf("a template has at most %d bytes", maxTemplateBytes)
	}
	if strings.Count(text, opening) > maxPlaceholders {
		return nil, fmt.Errorf("a template has at most %d placeholders", maxPlaceholders)
	}

	t := &Template{kind: kind}
	for {
		literal, rest, found := strings.Cut(text, opening)
		if strings.ContainsAny(literal, "{}") {
			return nil, errors.New("has a brace outside a placeholder; write placeholders like {{ topic }}")
		}
		t.parts = append(t.parts, part{text: literal})
		if !found {
			break
		}

		inner, after, closed := strings.Cut(rest, closing)
		if !closed {
			return nil, errors.New("has {{ without }}")
		}
		placeholder, err := parsePlaceholder(inner)
		if err != nil {
			return nil, err
		}

		t.parts = append(t.parts, placeholder)
		text = after
	}

	if err := t.checkFixedText(); err != nil {
		return nil, err
	}
	return t, nil
}

// Headers returns the names of the headers that the template reads.
func (t *Template) Headers() []string {
	var names []string
	for _, p := range t.parts {
		if p.header != "" {
			names = append(names, p.header)
		}
	}
	return names
}

func parsePlaceholder(inner string) (part, error) {
	name, clause, hasClause := strings.Cut(inner, "|")
	p := part{name: strings.TrimSpace(name), hasDefault: hasClause}

	if hasClause {
		match := defaultClause.FindStringSubmatch(strings.TrimSpace(clause))
		if match == nil {
			return part{}, errors.New("only a default can follow |, as in {{ key | default none }}")
		}
		p.text = match[1] + match[2] + match[3]
	}

	if !placeholderName.MatchString(p.name) {
		return part{}, errors.New("a placeholder holds one name with dots, as in {{ payload.items.0.sku }}")
	}

	root, rest, _ := strings.Cut(p.name, ".")
	switch {
	case slices.Contains([]string{"topic", "key", "queue", "partition"}, p.name):
	case root == "headers" && rest != "":
		p.header = rest
	case (root == "payload" || root == "data") && rest != "":
		p.path = strings.Split(rest, ".")
	default:
		return part{}, fmt.Errorf("unknown placeholder %.64q; the names are %s", p.name, knownNames)
	}

	if len(p.path) > maxPathSteps || slices.Contains(p.path, "") {
		return part{}, fmt.Errorf("the path %.64q must have 1 to %d names between single dots", p.name, maxPathSteps)
	}
	return p, nil
}

// checkFixedText tries the shortest values, and then the defaults.
func (t *Template) checkFixedText() error {
	var shortest, defaults strings.Builder
	for _, p := range t.parts {
		if err := t.kind.checkCharacters(p.text); err != nil {
			return err
		}

		switch {
		case p.name == "":
			shortest.WriteString(p.text)
			defaults.WriteString(p.text)
		case p.hasDefault:
			shortest.WriteString("x")
			defaults.WriteString(p.text)
		default:
			shortest.WriteString("x")
			defaults.WriteString("x")
		}
	}

	if err := t.kind.checkWhole(shortest.String()); err != nil {
		return err
	}
	if err := t.kind.checkWhole(defaults.String()); err != nil {
		return fmt.Errorf("with its defaults, %w", err)
	}
	return nil
}
