package declared

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Values move between YAML and JSON as text, so that numbers keep their digits and objects their order.

var (
	jsonNumber = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$`)
	// plainText needs no quotes in any version of YAML, unless it is a keyword.
	plainText = regexp.MustCompile(`^[A-Za-z_][\w./-]*$`)
	keyword   = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|true|false|null|_+[\d.-].*)$`)
)

// appendJSON converts a value. The result is valid JSON, also after an error.
func (f *File) appendJSON(dst []byte, e entry, scalar func(*yaml.Node) []byte) []byte {
	switch e.value.Kind {
	case yaml.MappingNode:
		dst = append(dst, '{')
		for _, member := range f.entries(e) {
			dst = append(dst, jsonText(member.name)...)
			dst = f.appendJSON(append(dst, ':'), member, scalar)
			dst = append(dst, ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), '}')
	case yaml.SequenceNode:
		dst = append(dst, '[')
		for _, element := range e.value.Content {
			dst = f.appendJSON(dst, entry{place: place{e.path, element.Line}, value: resolve(element)}, scalar)
			dst = append(dst, ',')
		}
		return append(bytes.TrimSuffix(dst, []byte(",")), ']')
	}

	raw := scalar(e.value)
	if raw == nil {
		f.fail(e.place, "%.64s is not a JSON number; write it as one, or quote it", e.value.Value)
		return append(dst, "null"...)
	}
	return append(dst, raw...)
}

func textScalar(node *yaml.Node) []byte { return jsonText(node.Value) }

// typedScalar returns nil for a number that only YAML has, such as 0x10 or 010.
func typedScalar(node *yaml.Node) []byte {
	switch {
	case isNull(node):
		return []byte("null")
	case node.Tag == "!!bool":
		return []byte(strings.ToLower(node.Value))
	case node.Style == 0 && jsonNumber.MatchString(node.Value):
		return []byte(node.Value)
	case node.Tag == "!!int", node.Tag == "!!float":
		return nil
	}
	return jsonText(node.Value)
}

func jsonText(text string) []byte {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // a string always encodes
	return bytes.TrimSpace(out.Bytes())
}

func textNode(text string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if !plainText.MatchString(text) || keyword.MatchString(text) {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}

// nodeOf converts JSON to YAML. Anything else becomes text.
func nodeOf(raw []byte) *yaml.Node {
	if !json.Valid(raw) {
		return textNode(string(raw))
	}

	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.UseNumber()
	return nextNode(decoder)
}

// nextNode reads from valid JSON, so the decoder cannot fail.
func nextNode(decoder *json.Decoder) *yaml.Node {
	token, _ := decoder.Token()
	switch token := token.(type) {
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
	case bool:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!bool", Value: strconv.FormatBool(token)}
	case json.Number:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: token.String()}
	case string:
		return textNode(token)
	}

	node := &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle}
	if token == json.Delim('{') {
		node.Kind = yaml.MappingNode
	}
	for decoder.More() {
		node.Content = append(node.Content, nextNode(decoder))
	}
	_, _ = decoder.Token()
	return node
}
