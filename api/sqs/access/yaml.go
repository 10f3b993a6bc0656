package access

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// The library's errors are plain text.
var (
	errorLine     = regexp.MustCompile(`^yaml: line (\d+):`)
	unknownAnchor = regexp.MustCompile(`unknown anchor '(.*)' referenced`)
)

// entry is one `name: value` of a YAML mapping.
type entry struct {
	name  string
	line  int
	value *yaml.Node
}

func lineError(line int, text string) error { return fmt.Errorf("line %d: %s", line, text) }

// lineAt returns the number of the line that has the byte at that offset.
func lineAt(text string, offset int) int { return 1 + strings.Count(text[:offset], "\n") }

// parseYAML returns the root of the text's only document, or nil if it has none.
func parseYAML(text string) (*yaml.Node, error) {
	if offset := strings.IndexFunc(text, isNotText); offset >= 0 {
		return nil, lineError(lineAt(text, offset), "a control character or invalid UTF-8; save the file as UTF-8 text")
	}

	var root *yaml.Node
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return root, nil
		}
		if err != nil {
			return nil, syntaxError(text, err)
		}

		if len(document.Content) == 0 || isNull(document.Content[0]) {
			continue
		}
		if root != nil {
			return nil, lineError(document.Line, "a second YAML document; list all keys below one `keys:`")
		}
		root = document.Content[0]
	}
}

func isNotText(r rune) bool {
	return r == utf8.RuneError || unicode.IsControl(r) && r != '\t' && r != '\r' && r != '\n'
}

func isNull(node *yaml.Node) bool { return node.Kind == yaml.ScalarNode && node.Tag == "!!null" }

// syntaxError keeps only the position of the library's error, whose text can quote a secret that begins with *.
func syntaxError(text string, err error) error {
	if offset := strings.IndexRune(text, '\u00a0'); offset >= 0 {
		return lineError(lineAt(text, offset), "a no-break space, and the YAML is invalid; use an ordinary space")
	}

	line := 1
	if match := errorLine.FindStringSubmatch(err.Error()); match != nil {
		line, _ = strconv.Atoi(match[1]) // The pattern matches only digits.
	}
	if match := unknownAnchor.FindStringSubmatch(err.Error()); match != nil {
		line = lineAt(text, max(0, strings.Index(text, "*"+match[1])))
	}

	return lineError(line, "invalid YAML here or in the next lines; indent evenly and without tabs, "+
		"put a space after each colon, and quote values with punctuation")
}

// entriesOf returns the entries of a mapping, or none for an empty node. Any other node fails with the given rule.
func entriesOf(node *yaml.Node, rule string) ([]entry, error) {
	if node == nil || isNull(node) {
		return nil, nil
	}
	if node.Kind != yaml.MappingNode {
		return nil, lineError(node.Line, rule)
	}

	var entries []entry
	lines := map[string]int{}
	for i := 0; i+1 < len(node.Content); i += 2 {
		name, value := node.Content[i], node.Content[i+1]
		if first, repeated := lines[name.Value]; repeated {
			text := fmt.Sprintf("this name is already in line %d; remove or rename one", first)
			return nil, lineError(name.Line, text)
		}

		lines[name.Value] = name.Line
		entries = append(entries, entry{name: name.Value, line: name.Line, value: cmp.Or(value.Alias, value)})
	}
	return entries, nil
}
