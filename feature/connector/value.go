package connector

import "go.yaml.in/yaml/v3"

// Secret is a value that is masked in errors. It can be written as file:PATH.
type Secret string

func (Secret) String() string { return "***" }

// Secrets is one secret, or a list of those that are valid during a rotation.
type Secrets []Secret

func (Secrets) expand(value *yaml.Node) *yaml.Node { return listOf(value) }

// Attachment is a file that the connectors file names by its path. It is read when the connectors file is loaded.
type Attachment struct {
	// Path is empty if the key is absent.
	Path string
	// Content may hold a private key.
	Content Secret
}

// shorthand is a list or a mapping that can also be written as a single value.
type shorthand interface {
	// expand returns the long form.
	expand(value *yaml.Node) *yaml.Node
}

// listOf returns the list that holds only value.
func listOf(value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Line: value.Line, Column: value.Column, Content: []*yaml.Node{value}}
}
