package declared

import (
	"cmp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"waggle/internal/lib/spelling"
)

const (
	// maxExpandedBytes bounds a file with its aliases expanded. A value counts as its text and nodeBytes.
	maxExpandedBytes = 128 << 20
	nodeBytes        = 64
	maxDepth         = 64
)

// entry is a key with its value, which is not an alias.
type entry struct {
	place
	name  string
	value *yaml.Node
}

func resolve(node *yaml.Node) *yaml.Node { return cmp.Or(node.Alias, node) }

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.Tag == "!!null" }

// fits charges a value to the budget, and refuses what the rest of the package does not expect.
func (f *File) fits(node *yaml.Node, depth int, budget *int) bool {
	at := place{line: node.Line}
	node = resolve(node)
	*budget -= nodeBytes + len(node.Value)

	switch {
	case *budget < 0:
		f.fail(at, "the file has too many values once its aliases are expanded; split it")
	case depth > maxDepth:
		f.fail(at, "values are nested more than %d deep, or an alias refers to itself", maxDepth)
	case node.Style&yaml.TaggedStyle != 0 && node.Tag != "!!str" && node.Tag != "!!merge":
		f.fail(at, "YAML tags are not supported; quote a value that begins with !")
	default:
		return !slices.ContainsFunc(node.Content, func(child *yaml.Node) bool {
			return !f.fits(child, depth+1, budget)
		})
	}
	return false
}

// entries returns a mapping's own entries, and then the merged ones that those do not override.
func (f *File) entries(parent entry) []entry {
	node := parent.value
	if node.Kind != yaml.MappingNode {
		if !isNull(node) {
			f.fail(parent.place, "must be a mapping of keys to values")
		}
		return nil
	}

	var own, merged []entry
	lines := map[string]int{}
	mergeLine := 0
	for pair := range slices.Chunk(node.Content, 2) {
		key := resolve(pair[0])
		path := strings.TrimPrefix(parent.path+"."+spelling.Clip(key.Value, maxPathName), ".")
		e := entry{place: place{path, max(pair[0].Line, 1)}, name: key.Value, value: resolve(pair[1])}

		switch {
		case key.Kind != yaml.ScalarNode:
			f.fail(e.place, "a key must be text; quote a name that begins with { or [")
		case key.Style == 0 && strings.TrimSpace(e.name) != e.name:
			f.fail(e.place, "the key begins or ends with a no-break space; use ordinary spaces, or quote it")
		case node.Style == yaml.FlowStyle && isNull(pair[1]) && pair[1].Value == "":
			f.fail(e.place, "expected `key: value`; put a space after the colon, and quote values with commas")
		case key.Tag == "!!merge" && mergeLine != 0:
			f.fail(e.place, "is given twice; see line %d, and write <<: [*a, *b]", mergeLine)
		case key.Tag == "!!merge":
			mergeLine = e.line
			merged = f.mergedEntries(place{parent.path, e.line}, e.value)
		case lines[e.name] != 0:
			f.fail(e.place, "is given twice; see line %d", lines[e.name])
		default:
			lines[e.name] = e.line
			own = append(own, e)
		}
	}

	for _, e := range merged {
		if lines[e.name] == 0 {
			lines[e.name] = e.line
			own = append(own, e)
		}
	}
	return own
}

// mergedEntries reads the value of a merge key: a mapping, or a list of them.
func (f *File) mergedEntries(at place, node *yaml.Node) (all []entry) {
	sources := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		sources = node.Content
	}

	for _, source := range sources {
		all = append(all, f.entries(entry{place: at, value: resolve(source)})...)
	}
	return all
}
