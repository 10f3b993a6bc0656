package protocol

import (
	"bytes"
	"net/url"
	"strings"
)

const (
	// maxNameBytes and maxNameParts bound a parameter's name. The longest in use has about 90 bytes in 10 parts.
	maxNameBytes = 256
	maxNameParts = 12
)

// parameter is a node in the tree that the dotted names of a Query request form.
type parameter struct {
	// name is the whole name, such as MessageAttribute.1.Value, and part is what follows its last dot.
	name, part string
	value      string
	hasValue   bool
	// children are in the order of the request.
	children []*parameter
}

// form collects the parameters of a request.
type form struct {
	root parameter
	// count is the number of parameters, and nodes that of the tree's nodes.
	count, nodes int
}

// parse adds URL-encoded parameters. Unlike url.ParseQuery, it stops at the limits and reads a semicolon as text.
func (f *form) parse(encoded []byte) *Error {
	for pair := range bytes.SplitSeq(encoded, []byte("&")) {
		if len(pair) == 0 {
			continue
		}
		f.count++
		if f.count > maxValues || f.nodes > 2*maxValues {
			return errTooManyValues
		}

		rawName, rawValue, _ := bytes.Cut(pair, []byte("="))
		name, err := url.QueryUnescape(string(rawName))
		if err != nil || len(name) > maxNameBytes || strings.Count(name, ".") >= maxNameParts {
			return InvalidParameterValue.Errorf("%.80q is not a parameter's name; "+
				"send a URL-encoded form, or JSON with the header X-Amz-Target", rawName)
		}
		value, err := url.QueryUnescape(string(rawValue))
		if err != nil {
			return errMustBe(name, "URL-encoded")
		}

		if refusal := f.add(name, value); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (f *form) add(name, value string) *Error {
	node := &f.root
	end := -1
	for part := range strings.SplitSeq(name, ".") {
		end += 1 + len(part)
		child := node.child(part)
		if child == nil {
			if len(node.children) == maxElements {
				return node.tooManyChildren()
			}
			child = &parameter{name: name[:end], part: part}
			node.children = append(node.children, child)
			f.nodes++
		}
		node = child
	}

	// A client may put the same parameter into both the URL and the body.
	if node.hasValue && node.value != value {
		return InvalidParameterValue.Errorf("the parameter %.120q occurs with different values; send it once", name)
	}
	node.value = value
	node.hasValue = true
	return nil
}

// child returns the first child that has one of the names, or nil.
func (p *parameter) child(parts ...string) *parameter {
	for _, part := range parts {
		for _, child := range p.children {
			if child.part == part {
				return child
			}
		}
	}
	return nil
}

func (p *parameter) tooManyChildren() *Error {
	list := strings.TrimSuffix(p.name, ".member")
	switch {
	case list == "":
		return InvalidParameterValue.Errorf("the request has more than %d different parameters", maxElements)
	case isEntries(list):
		return errTooManyEntries
	default:
		return errTooManyElements(list)
	}
}

// isEntries reports whether the parameter is the list of a batch.
func isEntries(name string) bool {
	return name == "Entries" || strings.HasSuffix(name, "BatchRequestEntry")
}
