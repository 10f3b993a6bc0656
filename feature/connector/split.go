package connector

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/theory/jsonpath"
	"github.com/theory/jsonpath/spec"

	"waggle/internal/lib/jsonscan"
)

const (
	// MaxElements bounds the messages that one batch becomes.
	MaxElements = 10_000
	// maxBatchValues bounds the JSON values of a batch, and so the memory that a path needs to select from it.
	maxBatchValues = 1_000_000
)

// ErrBatchTooLarge is wrapped by the errors for a batch that exceeds a limit.
var ErrBatchTooLarge = errors.New("send smaller batches")

var errTooManyElements = fmt.Errorf("the batch has more than %d elements; %w", MaxElements, ErrBatchTooLarge)

// SplitPath is a JSONPath that selects the elements of a batch.
type SplitPath struct {
	path *jsonpath.Path
	// container is the part of the path that selects one value, such as $.events of $.events[*].
	container *jsonpath.Path
	// wantsArray says that the path is the container followed by [*].
	wantsArray bool
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *SplitPath) UnmarshalText(text []byte) (err error) {
	p.path, err = jsonpath.Parse(string(text))
	if err != nil || p.path.Query().Singular() != nil {
		return errors.New("must be a JSONPath that selects many values, such as $[*] or $.events[*]")
	}

	segments := p.path.Query().Segments()
	singular := 0
	for spec.Query(true, segments[:singular+1]...).Singular() != nil {
		singular++
	}
	p.container = jsonpath.New(spec.Query(true, segments[:singular]...))

	last := segments[len(segments)-1]
	p.wantsArray = singular == len(segments)-1 && !last.IsDescendant() && strings.HasSuffix(string(text), "[*]")
	return nil
}

// Split returns the selected values in the order of the body, whose memory they share. A selected value within another
// stays a part of it. If the path ends in [*] and finds an object in place of the array, that object is the only
// element. A body without the container is an error, so that it does not pass for an empty batch.
func (p *SplitPath) Split(body []byte) ([][]byte, error) {
	document, err := decodeBatch(body)
	if err != nil {
		return nil, err
	}

	var container any
	if found := p.container.Select(document); len(found) == 1 {
		container = found[0]
	}

	path := p.path
	switch container.(type) {
	case []any:
	case map[string]any:
		if p.wantsArray {
			path = p.container
		}
	default:
		return nil, fmt.Errorf("the body has no array or object at %s, where splitPath expects a batch", p.container)
	}

	if len(path.Select(document)) > MaxElements { // cheaper than SelectLocated
		return nil, errTooManyElements
	}

	root := &selection{}
	for node := range path.SelectLocated(document).All() {
		root.add(node.Path)
	}

	cut := cutter{body: body}
	cut.value(jsonscan.SkipSpace(body, 0), root)
	if len(cut.elements) > MaxElements { // an object has repeated a name
		return nil, errTooManyElements
	}
	return cut.elements, nil
}

func decodeBatch(body []byte) (document any, err error) {
	if err := jsonscan.Check(body); err != nil {
		return nil, fmt.Errorf("not a valid JSON message: %w", err)
	}
	if countValues(body) > maxBatchValues {
		return nil, fmt.Errorf("the batch has more than %d JSON values; %w", maxBatchValues, ErrBatchTooLarge)
	}

	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	err = decoder.Decode(&document)
	return document, err
}

// countValues counts the values within valid JSON. An empty array or object counts twice.
func countValues(body []byte) int {
	count := 0
	for i := 0; i < len(body); {
		c := body[i]
		i++
		switch c {
		case '"':
			i, _, _ = jsonscan.SkipString(body, i)
		case ',', '[', '{':
			count++
		}
	}
	return count
}

// selection is a tree of the locations that a path has selected.
type selection struct {
	selected bool
	children map[spec.NormalSelector]*selection
}

func (s *selection) add(location spec.NormalizedPath) {
	for _, step := range location {
		if s.children == nil {
			s.children = map[spec.NormalSelector]*selection{}
		}
		if s.children[step] == nil {
			s.children[step] = &selection{}
		}
		s = s.children[step]
	}
	s.selected = true
}

// cutter finds the bytes of selected values in valid JSON.
type cutter struct {
	body     []byte
	elements [][]byte
}

// value collects what is selected of the value that begins at start, and returns its end. wanted may be nil.
func (c *cutter) value(start int, wanted *selection) (end int) {
	isContainer := c.body[start] == '[' || c.body[start] == '{'
	if wanted != nil && !wanted.selected && isContainer {
		return c.children(start, wanted)
	}

	end, _ = jsonscan.SkipValue(c.body, start)
	if wanted != nil && wanted.selected && len(c.elements) <= MaxElements {
		c.elements = append(c.elements, c.body[start:end:end])
	}
	return end
}

// children passes each child of an array or object to value, and returns the end of the array or object.
func (c *cutter) children(start int, wanted *selection) (end int) {
	i := jsonscan.SkipSpace(c.body, start+1)
	for index := 0; c.body[i] != ']' && c.body[i] != '}'; index++ {
		var step spec.NormalSelector = spec.Index(index)
		if c.body[start] == '{' {
			step, i = c.name(i)
		}

		i = jsonscan.SkipSpace(c.body, c.value(i, wanted.children[step]))
		if c.body[i] == ',' {
			i = jsonscan.SkipSpace(c.body, i+1)
		}
	}
	return i + 1
}

// name returns the name of the member that begins at start, and the place of its value.
func (c *cutter) name(start int) (name spec.Name, value int) {
	end, _, _ := jsonscan.SkipString(c.body, start+1)
	_ = json.Unmarshal(c.body[start:end], &name) // the body is valid

	colon := jsonscan.SkipSpace(c.body, end)
	return name, jsonscan.SkipSpace(c.body, colon+1)
}
