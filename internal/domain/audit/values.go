package audit

import (
	"maps"
	"reflect"
)

// Values are settings or facts by name.
type Values = map[string]any

// Without returns the values that are not the same in other.
func Without(values, other Values) Values {
	rest := maps.Clone(values)
	maps.DeleteFunc(rest, func(name string, value any) bool { return reflect.DeepEqual(value, other[name]) })
	return rest
}
