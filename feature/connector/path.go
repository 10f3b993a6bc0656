package connector

import (
	"errors"

	"github.com/theory/jsonpath"
)

// Path is a JSONPath that selects at most one value. The zero value selects none.
type Path struct{ path *jsonpath.Path }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Path) UnmarshalText(text []byte) (err error) {
	if p.path, err = jsonpath.Parse(string(text)); err != nil || p.path.Query().Singular() == nil {
		return errors.New("must be a JSONPath to one value, such as $.data.id")
	}
	return nil
}

// Text returns the selected string or number, and otherwise "".
func (p Path) Text(document Document) string {
	if p.path == nil {
		return ""
	}

	value := document
	for _, segment := range p.path.Query().Segments() {
		value = value.child(segment.Selectors()[0]) // a path to one value has no other selector
	}

	isNumber := len(value) > 0 && (value[0] == '-' || '0' <= value[0] && value[0] <= '9')
	if isNumber {
		return string(value)
	}
	return value.Unquote()
}
