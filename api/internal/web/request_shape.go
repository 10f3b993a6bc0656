package web

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Shape has the names that one operation accepts. They come from the OpenAPI document and request_rules.go.
type Shape struct {
	parameters []parameter
	// parameterNames holds the names of the parameters, in the same order.
	parameterNames FieldSet
	body           *valueShape
	// hasBody is false for an operation that takes none. Its body shape is that of an object without fields.
	hasBody bool
	requestRules
}

// parameter is a parameter as the OpenAPI document describes it.
type parameter struct {
	Ref      string `json:"$ref"`
	Name, In string
	Schema   struct{ Type string }
}

// valueShape has the fields of an object, or the shape of an array's elements, or both if a value may be either. It is
// nil for a scalar, and for a value whose names the client chooses, such as a payload.
type valueShape struct {
	FieldSet
	// members holds the shapes of the fields.
	members map[string]*valueShape
	element *valueShape
}

type operation struct{ method, pattern string }

// describedRequests is the part of an OpenAPI document that describes requests.
type describedRequests struct {
	Paths      map[string]map[string]describedOperation
	Components struct {
		Parameters map[string]parameter
		Schemas    map[string]*describedSchema
	}
}

type describedOperation struct {
	Parameters  []parameter
	RequestBody *struct {
		Content map[string]struct{ Schema *describedSchema }
	}
}

type describedSchema struct {
	Ref                 string `json:"$ref"`
	Properties          map[string]*describedSchema
	Items               *describedSchema
	AllOf, AnyOf, OneOf []*describedSchema
}

// Shapes has the shape of each operation.
type Shapes map[operation]*Shape

// ReadShapes returns the shape of each operation in an OpenAPI document.
func ReadShapes(document []byte) (Shapes, error) {
	var described describedRequests
	if err := json.Unmarshal(document, &described); err != nil {
		return nil, fmt.Errorf("read OpenAPI requests: %w", err)
	}

	shapes := Shapes{}
	toPattern := strings.NewReplacer("{", ":", "}", "")
	for path, methods := range described.Paths {
		pattern := toPattern.Replace(path)
		for method, o := range methods {
			shape := described.shapeOf(o)
			shape.applyRules(pattern)
			shapes[operation{strings.ToUpper(method), pattern}] = shape
		}
	}
	return shapes, nil
}

func (d *describedRequests) shapeOf(o describedOperation) *Shape {
	shape := &Shape{body: &valueShape{}, hasBody: o.RequestBody != nil}
	for _, p := range o.Parameters {
		if name, isShared := strings.CutPrefix(p.Ref, "#/components/parameters/"); isShared {
			p = d.Components.Parameters[name]
		}
		if p.In == "query" {
			shape.parameters = append(shape.parameters, p)
			shape.parameterNames.Names = append(shape.parameterNames.Names, p.Name)
		}
	}

	if shape.hasBody {
		d.merge(shape.body, o.RequestBody.Content["application/json"].Schema)
	}
	return shape
}

// merge adds the fields of a schema and of all its alternatives to a shape.
func (d *describedRequests) merge(shape *valueShape, schema *describedSchema) {
	if schema == nil {
		return
	}
	if name, isShared := strings.CutPrefix(schema.Ref, "#/components/schemas/"); isShared {
		d.merge(shape, d.Components.Schemas[name])
	}
	for _, alternative := range slices.Concat(schema.AllOf, schema.AnyOf, schema.OneOf) {
		d.merge(shape, alternative)
	}

	for _, name := range slices.Sorted(maps.Keys(schema.Properties)) {
		shape.add(name, d.merged(shape.members[name], schema.Properties[name]))
	}
	shape.element = d.merged(shape.element, schema.Items)
}

// merged is merge for a shape that may be nil. It returns nil if there are no names to check.
func (d *describedRequests) merged(shape *valueShape, schema *describedSchema) *valueShape {
	if schema == nil {
		return shape
	}
	if shape == nil {
		shape = &valueShape{}
	}

	d.merge(shape, schema)
	if len(shape.Names) == 0 && shape.element == nil {
		return nil
	}
	return shape
}

func (s *valueShape) add(name string, member *valueShape) {
	if s.members == nil {
		s.members = map[string]*valueShape{}
	}
	if !slices.Contains(s.Names, name) {
		s.Names = append(s.Names, name)
	}
	s.members[name] = member
}
