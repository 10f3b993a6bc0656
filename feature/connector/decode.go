package connector

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	maxNumber = 1_000_000
	// maxValues bounds the expansion of YAML aliases.
	maxValues = 100_000
	// bytesPerValue is the length of text that counts as one more value.
	bytesPerValue = 1 << 10
)

// decoder fills a File from YAML nodes. Unlike the library's decoder, it collects all errors and never quotes a value.
type decoder struct {
	getenv  func(string) string
	secrets []string
	// urls are those of all peers but databases.
	urls []string
	// errs keep the file from being used, and warnings do not.
	errs, warnings []*FileError
	// values and keys count what has been read, again for each alias.
	values, keys int
	// resolved has a line for each value that has been read, with variables and files replaced by their contents.
	resolved []string
	digests  map[string]Digest
	// compile is nil in a program without the JSONata engine.
	compile Compiler
	// offline holds the paths of the connectors that Offline has selected, or is nil.
	offline []string

	// lines has the line of each key and list item, by path.
	lines map[string]int
	// incomplete and unreadable hold the paths that are exempt from checks, so that one mistake gives one error.
	incomplete, unreadable map[string]bool
	// decoded says that the checks have begun, and exhausted that the file has too many values to go on.
	decoded, exhausted bool
}

func newDecoder(getenv func(string) string) *decoder {
	return &decoder{
		getenv:     getenv,
		digests:    map[string]Digest{},
		lines:      map[string]int{},
		incomplete: map[string]bool{},
		unreadable: map[string]bool{},
	}
}

// count charges a node to the file's budget of values.
func (d *decoder) count(path string, node *yaml.Node) {
	d.values += 1 + (len(path)+len(node.Value))/bytesPerValue
	if node.Kind == yaml.MappingNode {
		for i := 0; i < len(node.Content); i += 2 {
			d.keys += 1 + len(node.Content[i].Value)/bytesPerValue
		}
	}

	if !d.exhausted && max(d.values, d.keys) >= maxValues {
		d.errs = nil // they repeat for each alias
		d.fail(path, "the file has more than %d values", maxValues)
		d.exhausted = true
	}
}

func (d *decoder) decode(path string, node *yaml.Node, into reflect.Value) {
	if into.Kind() == reflect.Pointer {
		into.Set(reflect.New(into.Type().Elem()))
		into = into.Elem()
	}
	node = cmp.Or(node.Alias, node)
	d.count(path, node)
	_, isText := into.Addr().Interface().(encoding.TextUnmarshaler)
	_, isAttachment := into.Addr().Interface().(*Attachment)
	short, hasShorthand := into.Addr().Interface().(shorthand)
	isShort := hasShorthand && node.Kind == yaml.ScalarNode && node.Tag != "!!null"
	if isShort {
		node = short.expand(node)
	}
	d.record(path, "")

	switch kind := into.Kind(); {
	case d.exhausted:
	case isText || isAttachment || slices.Contains(scalarKinds, kind):
		if err := d.scalar(path, node, into.Addr().Interface()); err != nil {
			d.fail(path, "%v", err)
			d.markUnreadable(path)
			if kind == reflect.String {
				into.SetString(node.Value) // so that no check reports the key as missing
			}
		}
	case kind == reflect.Struct:
		d.fields(path, d.mapping(path, node), into)
	case kind == reflect.Map:
		into.Set(reflect.MakeMap(into.Type()))
		for name, child := range d.mapping(path, node) {
			value := reflect.New(into.Type().Elem()).Elem()
			first := len(d.resolved)
			d.decode(path+"."+name, child, value)
			if strings.Count(path, ".") == 1 {
				d.digests[path[1:]+"."+name] = digestOf(d.resolved[first:])
			}
			into.SetMapIndex(reflect.ValueOf(name), value)
		}
	case isShort:
		into.Set(reflect.MakeSlice(into.Type(), 1, 1))
		d.decode(path, node.Content[0], into.Index(0)) // the file shows no index
	case hasShorthand && (node.Kind != yaml.SequenceNode || len(node.Content) == 0):
		d.fail(path, "must be one value, or a list such as [a, b]")
	case node.Kind != yaml.SequenceNode || len(node.Content) == 0:
		d.fail(path, "must be a list such as [a, b]")
	default:
		into.Set(reflect.MakeSlice(into.Type(), len(node.Content), len(node.Content)))
		for i, child := range node.Content {
			item := fmt.Sprintf("%s[%d]", path, i)
			d.lines[keyPath(item)] = child.Line
			d.decode(item, child, into.Index(i))
		}
	}
}

// mapping returns the values of a mapping by key, and records the keys' lines.
func (d *decoder) mapping(path string, node *yaml.Node) map[string]*yaml.Node {
	children := map[string]*yaml.Node{}
	if node.Kind != yaml.MappingNode && node.Tag != "!!null" {
		d.fail(path, "must be a mapping of keys to values")
		d.markUnreadable(path)
		return children
	}

	for i := 0; i+1 < len(node.Content); i += 2 {
		key, value := node.Content[i], node.Content[i+1]
		if problem := entryProblem(node, key, value); problem != "" {
			d.failAt(key.Line, path, "%s", problem)
			d.markUnreadable(path)
			continue
		}

		child := keyPath(path + "." + key.Value)
		if children[key.Value] != nil {
			d.failAt(key.Line, child, "is given twice; see line %d", d.lines[child])
			continue
		}
		children[key.Value], d.lines[child] = value, key.Line
	}
	return children
}

// entryProblem says why an entry of a mapping is not a key with a value, or is empty. It does not quote the key: a
// missing space, or a comma in an unquoted value, turns part of a secret into one.
func entryProblem(mapping, key, value *yaml.Node) string {
	lacksValue := mapping.Style == yaml.FlowStyle && value.Tag == "!!null" && value.Value == ""
	switch {
	case key.Tag == "!!merge":
		return "merge keys (<<) are not supported; repeat the keys, or alias a whole value"
	case strings.Contains(key.Value, ":"):
		return fmt.Sprintf("expected `key: value` at column %d; put a space after the colon", key.Column)
	case lacksValue:
		return fmt.Sprintf("expected `key: value` at column %d; quote values with commas", key.Column)
	}
	return ""
}
