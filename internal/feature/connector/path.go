package connector

import (
	"encoding/json"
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

// Text returns the selected string or number of a document that was decoded with UseNumber, and otherwise "".
func (p Path) Text(document any) string {
	if p.path == nil {
		return ""
	}
	for _, value := range p.path.Select(document) {
		switch value := value.(type) {
		case string:
			return value
		case json.Number:
			return value.String()
		}
	}
	return ""
}
